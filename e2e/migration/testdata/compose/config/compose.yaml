include:
  - billing/compose.yaml
  - path: reports.yaml
    env_file: reports.env
services:
  interpolation:
    image: ${REGISTRY}/app:${TAG:-latest}
    entrypoint: /bin/run --region "${REGION} west"
    command: ["${EMPTY:-default}", "${EMPTY-default}", "${UNSET:-${TAG}}", "${TAG:+set}", "$$HOME", "$${TAG}", "$$(date)"]
    environment:
      PLAIN: $TAG
      DERIVED: ${DERIVED}
      QUOTED: ${SINGLE} and ${DOUBLE}
      ESCAPED: $$TAG costs 5$$
      REQUIRED: ${TAG:?set it}
      OVERRIDDEN: ${REGISTRY}
      NUMBER: 1.5
      REGION:
  files:
    image: ${REGISTRY}/app:1
    command: serve --title 'two words' --tag=${TAG}
    environment: [STAGE=prod, WINNER=environment]
    env_file:
      - first.env
      - second.env
      - {path: raw.env, format: raw}
      - {path: absent.env, required: false}
