services:
  billing:
    image: ${REGISTRY}/billing:${TAG}-${FLAVOR}
    command: [bill, "${FLAVOR}"]
    environment: {LOGIN: "scott/${DB_PASSWORD}", REGION: "${REGION}"}
    env_file: billing.env
