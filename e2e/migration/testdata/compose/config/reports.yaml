services:
  reports:
    image: ${REGISTRY}/reports:${EDITION}
    environment: {FLAVOR: "${FLAVOR:-unset}"}
