# The images have /lib.sh, whose function `report` sends a line to the test.
services:
  base:
    image: ${REGISTRY}/app:1
    environment: {WITNESS: "${WITNESS}"}
    dns: ${RESOLVER}
