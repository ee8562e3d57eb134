# Clients with the habits of real ones, until the file `stop` exists. Arguments: roots, certificate, key, and the client URLs.
export ETCDCTL_CACERT=$1 ETCDCTL_CERT=$2 ETCDCTL_KEY=$3 PATH=/opt/bin:$PATH
shift 3
ETCDCTL_ENDPOINTS=$(IFS=,; echo "$*")
export ETCDCTL_ENDPOINTS

post() { curl --silent --http1.1 --connect-timeout 2 --cacert "$ETCDCTL_CACERT" --cert "$ETCDCTL_CERT" --key "$ETCDCTL_KEY" "$@"; }
etcd_field() { etcdctl "${@:2}" --write-out=fields | awk -v name="\"$1\"" '$1 == name { print $3; exit }'; }
key=$(printf watched | base64)

# Patroni's default.
lease=$(etcdctl lease grant 30 | awk '{ print $2 }')
etcdctl put leased yes --lease "$lease"
etcdctl lease keep-alive "$lease" > /dev/null &
etcdctl del watched
etcdctl watch watched --rev "$(etcd_field Revision put watched 0)" > events &
term=$(etcd_field RaftTerm get watched)

writers=()
for url; do
  while [ ! -e stop ]; do
    post --no-buffer --data "{\"create_request\":{\"key\":\"$key\"}}" "$url/v3/watch" > /dev/null
    sleep 0.5
  done &
  while [ ! -e stop ]; do
    post --max-time 60 --output /dev/null --write-out "$url $EPOCHREALTIME %{http_code} %{time_total}\n" --data "{\"key\":\"$key\"}" "$url/v3/kv/put" >> writes
    sleep 0.25
  done &
  writers+=($!)
done
wait "${writers[@]}"

version=$(etcd_field Version get watched)
for _ in $(seq 30); do
  [ "$(grep -c PUT events)" -lt "$version" ] || break
  sleep 1
done
awk -v missed=$((version - $(grep -c PUT events))) -v leased="$(etcd_field Count get leased)" -v terms=$(($(etcd_field RaftTerm get watched) - term)) '
  $3 == 200 { writes++ }
  $4 > slowest { slowest = $4 }
  $3 != 503 || $4 > 3 { since[$1] = 0; next }
  !since[$1] { since[$1] = $2 }
  $2 - since[$1] > refusing { refusing = $2 - since[$1] }
  END {
    printf "{\"writes\": %d, \"slowest_write_s\": %f, \"longest_503_s\": %f, ", writes, slowest, refusing
    printf "\"missed_events\": %d, \"has_lease\": %s, \"leader_changes\": %d}\n", missed, leased == 1 ? "true" : "false", terms
  }' writes > report.json
