name: frr
depends:
  - service: cri
  - network:
      - addresses
      - connectivity
  - configuration: true
container:
  entrypoint: /start
  security:
    writeableRootfs: true
    writeableSysfs: true
restart: always
