//! Host firewalls, and the commands that open a port in them.

use crate::observation::facts::Firewall;

impl Firewall {
    fn name(&self) -> &'static str {
        match self {
            Self::Firewalld { .. } => "firewalld",
            Self::Ufw => "ufw",
            Self::Nftables { .. } => "nftables",
            Self::Iptables => "iptables",
            Self::Ip6tables => "ip6tables",
        }
    }

    /// `None` if the host reported a name that is not safe to paste into a shell.
    fn open_command(&self, port: u16) -> Option<String> {
        match self {
            Self::Firewalld { zone } => {
                let option = match zone.as_str() {
                    "" => String::new(),
                    zone if is_plain(zone) => format!(" --zone={zone}"),
                    _ => return None,
                };
                let add = format!("firewall-cmd{option} --add-port={port}/tcp");
                Some(format!("{add} && {add} --permanent"))
            }
            Self::Ufw => Some(format!("ufw allow {port}/tcp")),
            Self::Nftables { chains } => {
                let insert = |chain: &String| {
                    let is_safe = chain.split(' ').count() == 3 && chain.split(' ').all(is_plain);
                    is_safe.then(|| format!("nft insert rule {chain} tcp dport {port} accept"))
                };
                let commands: Option<Vec<String>> = chains.iter().map(insert).collect();
                Some(commands?.join(" && "))
            }
            Self::Iptables | Self::Ip6tables => {
                Some(format!("{} -I INPUT -p tcp --dport {port} -j ACCEPT", self.name()))
            }
        }
    }

    fn advice(&self, hosts: &str, ports: &[u16]) -> String {
        let name = self.name();
        let commands: Option<Vec<_>> = ports.iter().map(|port| self.open_command(*port)).collect();
        let Some(command) = commands.map(|commands| commands.join(" && ")) else {
            return format!("On {hosts}, {name} is active: allow the port there.");
        };
        let save = match self {
            Self::Firewalld { .. } | Self::Ufw => "",
            Self::Nftables { .. } | Self::Iptables | Self::Ip6tables => {
                ", and add the rule to the saved rule set"
            }
        };
        format!("On {hosts}, {name} is active: run `{command}` as root{save}.")
    }
}

fn is_plain(word: &str) -> bool {
    let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "_-.".contains(letter);
    !word.is_empty() && word.chars().all(is_allowed)
}

/// Sentences that say how to open `ports` on each of the hosts. Hosts with the same firewall share
/// one.
pub(crate) fn advice<'a>(
    hosts: impl IntoIterator<Item = (&'a str, Option<&'a Firewall>)>,
    ports: &[u16],
) -> String {
    let mut groups: Vec<(Option<&Firewall>, Vec<&str>)> = Vec::new();
    for (host, firewall) in hosts {
        match groups.iter_mut().find(|(other, _)| *other == firewall) {
            Some((_, hosts)) => hosts.push(host),
            None => groups.push((firewall, vec![host])),
        }
    }
    let sentence = |(firewall, hosts): &(Option<&Firewall>, Vec<&str>)| {
        let hosts = hosts.join(", ");
        match firewall {
            Some(firewall) => firewall.advice(&hosts, ports),
            None => format!(
                "No host firewall was detected on {hosts}, so check the security group or network \
                 firewall."
            ),
        }
    };
    let mut sentences: Vec<String> = groups.iter().map(sentence).collect();
    if groups.iter().all(|(firewall, _)| firewall.is_some()) {
        sentences.push("A security group or network firewall may also block the port.".to_owned());
    }
    sentences.join(" ")
}

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests {
    use expect_test::expect;

    use super::*;

    fn firewalld(zone: &str) -> Firewall {
        let zone = zone.to_owned();
        Firewall::Firewalld { zone }
    }

    #[test]
    fn names_each_firewall_once_with_its_command() {
        let chains = ["inet filter input", "ip site in"].map(str::to_owned).into();
        let (nftables, internal) = (Firewall::Nftables { chains }, firewalld("internal"));
        let hosts = [
            ("a", Some(&Firewall::Ufw)),
            ("b", Some(&internal)),
            ("c", Some(&Firewall::Ufw)),
            ("d", Some(&nftables)),
            ("e", Some(&Firewall::Ip6tables)),
            ("f", None),
        ];
        expect![[r#"
            On a, c, ufw is active: run `ufw allow 2380/tcp` as root.
            On b, firewalld is active: run `firewall-cmd --zone=internal --add-port=2380/tcp && firewall-cmd --zone=internal --add-port=2380/tcp --permanent` as root.
            On d, nftables is active: run `nft insert rule inet filter input tcp dport 2380 accept && nft insert rule ip site in tcp dport 2380 accept` as root, and add the rule to the saved rule set.
            On e, ip6tables is active: run `ip6tables -I INPUT -p tcp --dport 2380 -j ACCEPT` as root, and add the rule to the saved rule set.
            No host firewall was detected on f, so check the security group or network firewall."#]]
        .assert_eq(&advice(hosts, &[2380]).replace(". ", ".\n"));
    }

    #[test]
    fn prints_no_command_with_a_name_that_a_shell_would_interpret() {
        assert_eq!(
            advice([("a", Some(&firewalld("my zone;")))], &[2380]),
            "On a, firewalld is active: allow the port there. A security group or network \
             firewall may also block the port."
        );
    }
}
