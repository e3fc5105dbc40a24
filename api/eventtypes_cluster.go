package api

var agentEvents = kindTable{
	name: "agent",
	doc: "Mesos agents, as the master knows them. Each agent joins once and is lost once. The tasks of a lost agent " +
		"become unreachable, and publish that themselves. When a new cluster first subscribes, every agent joins.",
	always:    "agent host",
	sometimes: "reason message",
	example:   EventData{Agent: exampleAgent, Host: "agent17.example.com"},
	types: []typeRow{
		{name: "joined", doc: "The agent is new, or back after it was lost."},
		{
			name:    "frozen",
			doc:     "A user has closed the machine to new tasks.",
			always:  "actor",
			example: exampleHold("new kernel"),
		},
		{
			name:    "draining",
			doc:     "A user has closed the machine to new tasks, and Perigee moves its tasks elsewhere.",
			always:  "actor",
			example: exampleHold("new kernel"),
		},
		{
			name: "drained",
			doc: "Perigee's last task has left a drained machine. It can be switched off now, unless `reason` says " +
				"what other frameworks have there.",
			always:  "actor",
			example: exampleHold("new kernel"),
		},
		{name: "activated", doc: "The machine gets new tasks again.", example: exampleHold("its time is over")},
		{name: "lost",
			doc: "The master removed the agent: it was unresponsive for too long, was shut down, or was marked gone. " +
				"Agents that the master expects back after its own failover are not lost.", always: "message",
			example: func(d *EventData) { d.Message = "the master removed it" }},
	},
}

var clusterEvents = kindTable{
	name: "cluster",
	doc: "Holds on work in the whole cluster. `object` is the work: deploys, crons, bounces, " +
		"or replacements of lost tasks. " +
		"`actor` is the user who holds it, or `perigee`.",
	always:    "object",
	sometimes: "reason",
	example:   EventData{Object: "deploys", Actor: "ann"},
	types: []typeRow{
		{
			name:    "held",
			doc:     "The hold begins: the work does not happen, or only slowly for replacements.",
			always:  "reason",
			example: exampleReason("database migration"),
		},
		{name: "resumed", doc: "The hold has ended.", example: exampleReason("its time is over")},
	},
}

var schedulerEvents = kindTable{
	name: "scheduler",
	doc: "The leader and its subscription to the Mesos master. `object` is the scheduler, " +
		"as host and process ID.",
	always:    "object",
	sometimes: "reason message",
	example:   EventData{Object: "scheduler2.example.com/4711"},
	types: []typeRow{
		{
			name:    "elected",
			doc:     "The scheduler became the leader. `message` is the address of its API.",
			example: func(d *EventData) { d.Message = "http://scheduler2.example.com:7300" },
		},
		{
			name:    "subscribed",
			doc:     "The leader is subscribed to the master at the address in `message`.",
			always:  "message",
			example: func(d *EventData) { d.Message = "10.0.0.7:5050" },
		},
		{name: "disconnected", doc: "The leader lost its subscription. It launches nothing until it is subscribed " +
			"again; tasks keep running. A leader that dies does not publish this.", always: "message",
			example: func(d *EventData) {
				d.Message, d.Reason = "10.0.0.7:5050", "the master was silent for too long: no heartbeat, no event"
			}},
		{name: "restored", doc: "The state was restored from the backup in `message`. This is the first event of the " +
			"new incarnation, which is the `object`.", always: "message actor",
			example: func(d *EventData) {
				d.Object, d.Message, d.Actor = "yqly",
					"from a backup of 2026-11-20T03:00:00Z, entry 871 of incarnation k3f9", "ann"
			}},
		{name: "settled", doc: "After a restore, the leader knows what is running, and launches tasks again. " +
			"`message` says what happened to tasks that the backup did not have.", always: "message",
			example: func(d *EventData) { d.Message = "3 tasks that the backup did not know were killed" }},
		{
			name:    "stepping_down",
			doc:     "A user asked the leader to step down, and it does now.",
			example: func(d *EventData) { d.Actor = "ann" },
		},
	},
}

var webhookEvents = kindTable{
	name:      "webhook",
	doc:       "Changes of webhooks. `object` is the webhook's ID.",
	always:    "object",
	sometimes: "reason message",
	example:   EventData{Object: "yqly-00000r", Actor: "ann"},
	types: []typeRow{
		{name: "created", doc: "The webhook is new."},
		{name: "updated", doc: "The webhook's events, URL or description changed."},
		{
			name: "secret_rotated",
			doc:  "Deliveries are signed with a new secret. The earlier ones stay valid for a while.",
		},
		{name: "enabled", doc: "The webhook delivers again."},
		{
			name:    "disabled",
			doc:     "The webhook stopped, because a user disabled it or its consumer is gone; `reason` says which.",
			example: exampleReason("the consumer responded with 410 Gone"),
		},
		{
			name:    "redelivery_requested",
			doc:     "Dead letters are redelivered. `message` has their number.",
			always:  "message",
			example: func(d *EventData) { d.Message = "3 dead letters" },
		},
		{
			name:    "dead_letters_dropped",
			doc:     "Dead letters were dropped. `message` has their number.",
			always:  "message",
			example: func(d *EventData) { d.Message = "3 dead letters" },
		},
		{name: "removed", doc: "The webhook was removed."},
		{name: "test", doc: "A user tests the webhook. Only that webhook gets this event, not the stream or history, " +
			"and its ID has another form.",
			always: "message", example: func(d *EventData) { d.Message = "Test notification from Perigee" }},
	},
}

var secretEvents = kindTable{
	name:      "secret",
	doc:       "Secrets in Perigee's own store, without their values. `object` is the name of the secret.",
	sometimes: "instance run",
	example:   EventData{Object: "shop/database", Actor: "ann"},
	types: []typeRow{
		{
			name:    "created",
			doc:     "The secret is new.",
			always:  "object message",
			example: func(d *EventData) { d.Message = "version 1" },
		},
		{
			name:    "changed",
			doc:     "The secret has a new version. Services that opt in are redeployed with it.",
			always:  "object message",
			example: func(d *EventData) { d.Message = "version 4" },
		},
		{name: "removed", doc: "The secret was removed with all its versions.", always: "object"},
		{name: "read", doc: "A task gets secrets, which `message` names. This is published before the task has them.",
			always: "job task deploy attempt agent host state message audit", example: func(d *EventData) {
				*d = EventData{Job: "shop/prod/api", Task: "yqly-000001", Deploy: 3, Instance: new(uint32), Attempt: 1,
					State: "starting", Agent: exampleAgent, Host: "agent17.example.com",
					Message: "shop/database version 4", Actor: "task yqly-000001",
					Audit: &Audit{Operation: "read-secrets", From: "10.0.0.17", After: []byte(`{"shop/database":4}`)}}
			}},
	},
}

var repositoryEvents = kindTable{
	name: "repository",
	doc: "Git repositories whose jobs are deployed. `object` is the name of the repository, " +
		"and `message` the commit. Webhooks and notifications of all its teams get these events. " +
		"Its deploys have their own.",
	always:    "object",
	sometimes: "reason message",
	example:   EventData{Object: "shop-jobs", Message: "Use less memory (5d41402a)"},
	types: []typeRow{
		{
			name: "failed",
			doc: "The newest commit cannot be deployed; `reason` says why, with file and line. " +
				"The jobs stay as they are. Published once for each commit, and without `message` if the server " +
				"gives no commit.",
			always: "reason",
			example: exampleReason("jobs/api.yaml:4:32: resources.memory: \"lots\" is not an amount of bytes: " +
				"write it as 64MiB, 2GiB or 500MB"),
		},
		{name: "quarantined",
			doc: "A commit made the leader fail, so the repository deploys nothing until its ref moves to " +
				"another commit, or an operator releases it.", always: "reason",
			example: func(d *EventData) {
				d.Message, d.Reason = "", "the leader ended while it checked commit 5d41402a"
			}},
		{
			name:    "released",
			doc:     "The repository's quarantine has ended.",
			example: func(d *EventData) { d.Message = "" },
		},
		{name: "recovered", doc: "The newest commit is deployed, after a failure."},
	},
}

var auditEvents = kindTable{
	name: "audit",
	doc: "The audit log: one event for each write that changed something, in addition to any other events. " +
		"`audit` has the request " +
		"and the change. Only callers who may read the audit log get these events, and only for a type pattern that " +
		"begins with `audit.`.",
	always:    "actor audit",
	sometimes: "job task run object",
	example: EventData{Job: "web/prod/site", Actor: "CI of web (435namd367) for ann",
		Audit: &Audit{Operation: "scale-job", Token: "435namd367", From: "10.0.0.7",
			Key: "build-41", Before: []byte(`{"instances":2}`), After: []byte(`{"instances":3}`)}},
	types: []typeRow{
		{
			name: "write",
			doc: "A write changed something. `before` and `after` have the differences, without secrets; " +
				"for a spec, they have the deploy's number and digest.",
		},
	},
}
