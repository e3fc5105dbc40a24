# yaml-language-server: $schema=../../docs/job-file.schema.json
# An app with its database, behind nginx. docs/users/connecting.md is the guide to this example.
include: [db.yaml, app.yaml, front.yaml, dump.yaml]
