include: [billing/compose.yaml]
