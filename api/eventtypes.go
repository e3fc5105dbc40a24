package api

const exampleAgent = "1c7e3f0e-6f0e-4b7b-a0a1-2f6c0f7d9a51-S17"

var taskEvents = kindTable{
	name: "task",
	doc: "A task is one attempt at an instance of a service or at a run, and exactly one Mesos task. " +
		"It has `instance` or " +
		"`run`, and `agent` and `host` once it is placed. Types named after a state are published when " +
		"the task enters " +
		"that state, and form its timeline. The last one has the `exit_code` of the main process, if there was one.",
	always:    "job task deploy attempt state",
	sometimes: "instance run agent host ports reason message exit_code",
	example: EventData{Job: "web/prod/hello", Task: "yqly-000001", Deploy: 3, Instance: new(uint32),
		Attempt: 1, State: "running",
		Agent: exampleAgent, Host: "agent17.example.com", Ports: []uint32{31000}},
	types: []typeRow{
		{name: "pending", doc: "The task waits for an agent, or for its backoff to end; `message` says which.",
			example: func(d *EventData) {
				d.State, d.Agent, d.Host, d.Ports, d.Attempt = "pending", "", "", nil, 2
				d.Message = "waits 1s: crash loop backoff"
			}},
		{
			name:    "launching",
			doc:     "The task has an agent. The launch is sent to Mesos once this event is durable.",
			always:  "agent host",
			example: exampleState("launching"),
		},
		{
			name:    "staging",
			doc:     "Mesos has accepted the task. Its executor is not running yet.",
			always:  "agent host",
			example: exampleState("staging"),
		},
		{
			name:    "starting",
			doc:     "The executor fetches artifacts and prepares the sandbox.",
			always:  "agent host",
			example: exampleState("starting"),
		},
		{name: "running", doc: "The main process runs.", always: "agent host"},
		{
			name:   "healthy",
			doc:    "A health check succeeds for the first time, or again after failures.",
			always: "agent host",
		},
		{name: "unhealthy",
			doc:    "A health check fails after a success, or until the end of `health.startup`. `message` has the result.",
			always: "agent host", example: func(d *EventData) {
				d.Message = "GET http://127.0.0.1:31000/health: 503 Service Unavailable"
			}},
		{name: "preempted", doc: "The task stops, so that a production task that fits nowhere else can be placed. " +
			"It is rescheduled elsewhere, and this does not count as a failure.", always: "agent host message",
			example: func(d *EventData) { d.Message = "makes room for web/prod/checkout/3" }},
		{name: "preempts",
			doc:    "Tasks of lower priority stop to make room for the task; `message` has the host and the tasks.",
			always: "message",
			example: func(d *EventData) {
				d.State, d.Agent, d.Host, d.Ports = "pending", "", "", nil
				d.Message = "on agent17.example.com: ci/devel/build/20261121T031136Z-000003"
			}},
		{name: "ready", doc: "The task serves: it enters the job's endpoints. " +
			"In a mass outage, an unreachable task may do so unconfirmed, which `message` says.", always: "agent host"},
		{name: "unready", doc: "The task leaves the endpoints, and keeps running. " +
			"`message` has the result of a failed readiness check.", always: "agent host"},
		{name: "restart_asked", doc: "A user restarts the instance, it moves, or its credentials expire soon. " +
			"A replacement starts first; a task in its backoff starts immediately.", example: func(d *EventData) {
			d.Message, d.Actor = "requested by ann: leaks memory", "ann"
		}},
		{name: "stopping",
			doc: "The task has left the endpoints, and will be killed after its drain delay. " +
				"`message` has the reason.",
			always: "agent host", example: func(d *EventData) {
				d.Message = "replaced by yqly-000009 of deploy 4"
			}},
		{name: "killing", doc: "The executor stops the task.", always: "agent host", example: exampleState("killing")},
		{name: "unreachable",
			doc: "The agent does not respond. The task may come back, or is replaced after the time that " +
				"its job sets.",
			always: "agent host", example: func(d *EventData) {
				d.State, d.Reason, d.Message = "unreachable", "AGENT_REMOVED", "health check timed out"
			}},
		{name: "finished", doc: "The task exited with status 0.", always: "agent host exit_code",
			example: func(d *EventData) {
				d.State, d.Instance, d.Run, d.Job, d.Ports, d.ExitCode = "finished", nil, "20261121T031136Z-000003",
					"etl/prod/load", nil, new(int32)
			}},
		{name: "failed",
			doc:    "The task exited with another status or by a signal, was unhealthy, or could not be prepared.",
			always: "agent host", example: func(d *EventData) {
				code := int32(137)
				d.State, d.ExitCode, d.Message = "failed", &code, "killed by SIGKILL (out of memory?) after 4.6s"
			}},
		{name: "killed", doc: "The task was stopped on request, or because its agent is drained. " +
			"A task without an agent ends immediately.", example: func(d *EventData) {
			d.State, d.Message = "killed", "replaced by yqly-000009 of deploy 4"
		}},
		{name: "lost", doc: "The cluster lost the task: its agent is gone, its launch was dropped, " +
			"or its executor never registered. This does not count as a failure of the job.", always: "agent host",
			example: func(d *EventData) {
				d.State, d.Message = "lost", "unreachable for 5m; it will be killed if it returns"
			}},
	},
}

var runEvents = kindTable{
	name: "run",
	doc: "A run is one execution of a cron or batch job, with one task for each attempt. `actor` is who started it; " +
		"scheduled runs have none. `attempt` counts its tasks, and `task` is the latest. A run that was started " +
		"with resources of its own has them in `resources`.",
	always:    "job run deploy state",
	sometimes: "task attempt reason resources diagnosis",
	example: EventData{Job: "etl/prod/load", Run: "20261121T031136Z-000003", Deploy: 1, State: "active",
		Task:    "yqly-000004",
		Attempt: 1, Actor: "ann"},
	types: []typeRow{
		{
			name:    "waiting",
			doc:     "The run waits for an earlier run of its job to end.",
			example: func(d *EventData) { d.State, d.Task, d.Attempt = "waiting", "", 0 },
		},
		{
			name:    "active",
			doc:     "The run begins: its first task is about to be placed.",
			example: func(d *EventData) { d.Task, d.Attempt = "", 0 },
		},
		{name: "started", doc: "A task of the run is running, for the first time.", always: "task attempt"},
		{name: "moved",
			doc: "The job was deployed before the run had started or between two attempts, " +
				"so the run uses that `deploy`.", always: "reason",
			example: func(d *EventData) { d.Deploy, d.Reason = 2, "from deploy 1, before it started" }},
		{name: "stayed", doc: "The run cannot use the newest deploy and keeps its own. `reason` says why.",
			always: "reason",
			example: exampleReason("stays on deploy 1: its parameters do not fit deploy 2: " +
				"parameters.to is not known: etl/prod/load has no parameters")},
		{name: "more_memory", doc: "An attempt ran out of memory that earlier runs did not need, " +
			"and the run is retried once with more. This does not count as a failure.", always: "task attempt reason",
			example: exampleReason("repeated with 768MiB, because it ran out of memory with less")},
		{name: "cancelling", doc: "The run will be cancelled as soon as its task has ended.",
			always:  "task attempt reason",
			example: exampleReason("cancelled by ann")},
		{
			name: "succeeded",
			doc: "A task of the run finished. A run of a workflow has succeeded when all of its tasks have ended " +
				"and none has failed; its `task` is the run itself.",
			always:  "task attempt",
			example: exampleState("succeeded"),
		},
		{name: "failed", doc: "The run has failed and has no retries left.", always: "task attempt",
			example: func(d *EventData) {
				d.State, d.Attempt, d.Reason = "failed", 3, "gave up after 3 attempts: exited with status 1 after 2s"
			}},
		{
			name:    "cancelled",
			doc:     "The run was cancelled or replaced, or its job was removed; `reason` says which.",
			always:  "reason",
			example: exampleEnd("cancelled", "cancelled by ann"),
		},
		{name: "skipped", doc: "A scheduled run was skipped because others were in progress or waiting.",
			always: "reason", example: func(d *EventData) {
				*d = EventData{
					Job:    "ops/prod/tick",
					Run:    "20261121T031100Z",
					Deploy: 1,
					State:  "skipped",
					Reason: "run 20261121T031000Z was in progress",
				}
			}},
		{name: "late", doc: "No scheduled run has succeeded within `schedule.succeed_within`, once until one does. " +
			"`run` is the first since the last success, and `reason` says what became of it.", always: "reason",
			example: func(d *EventData) {
				*d = EventData{
					Job:    "etl/prod/load",
					Run:    "20261121T010000Z",
					Deploy: 1,
					State:  "active",
					Reason: "no success within 2h: the run is still active",
				}
			}},
		{name: "missed", doc: "Scheduled runs did not start in time, and were not caught up. `run` is the last of them.",
			always: "reason", example: func(d *EventData) {
				*d = EventData{
					Job:    "ops/prod/tick",
					Run:    "20261121T030500Z",
					Deploy: 1,
					State:  "missed",
					Reason: "no scheduler started it in time",
				}
			}},
	},
}

var deployEvents = kindTable{
	name: "deploy",
	doc: "A deploy is one attempt to move a job to a new spec. Types named after a state are published " +
		"when the deploy " +
		"enters that state. `message` is the author's. `actor` is the author or, " +
		"for a later change such as a pause, the user " +
		"who made it.",
	always:    "job deploy state",
	sometimes: "reason message diagnosis",
	example:   EventData{Job: "web/prod/hello", Deploy: 4, State: "in_progress", Message: "more memory", Actor: "ann"},
	types: []typeRow{
		{name: "started", doc: "The deploy began, and its spec is the job's current one."},
		{
			name:    "step",
			doc:     "A step is complete, and the next one begins.",
			always:  "reason",
			example: exampleReason("batch 2: 2 of 2 instances"),
		},
		{
			name:    "progressed",
			doc:     "More instances serve on the new or the earlier spec, or `update.before` began or succeeded.",
			always:  "reason",
			example: exampleReason("1 of 2 instances moved"),
		},
		{
			name:    "gate_waits",
			doc:     "The gate of a step responded with `wait`, or did not respond.",
			example: exampleReason("error rate is measured until 03:20"),
		},
		{
			name:    "gate_passed",
			doc:     "The gate of a step responded with `go`.",
			example: exampleReason("error rate 0.1%"),
		},
		{
			name:    "awaits_promotion",
			doc:     "The step is complete, and waits for a user to promote the deploy.",
			always:  "reason",
			example: exampleReason("canary"),
		},
		{
			name:    "promoted",
			doc:     "A user promoted the deploy to its next step, or to all instances.",
			always:  "reason",
			example: exampleReason("by ann"),
		},
		{
			name:    "paused",
			doc:     "A user paused the deploy, or it failed and `update.on_failure` is `pause`.",
			always:  "reason",
			example: exampleReason("by ann: looks slow"),
		},
		{
			name:    "resumed",
			doc:     "A user resumed the deploy. Earlier failures no longer count.",
			always:  "reason",
			example: exampleReason("by ann"),
		},
		{
			name:    "held",
			doc:     "The deploy waits: its pulse is overdue, or its job is paused.",
			always:  "reason",
			example: exampleReason("no pulse for 5m"),
		},
		{
			name:    "goes_on",
			doc:     "The deploy continues: its pulse is back, or its job was resumed.",
			always:  "reason",
			example: exampleReason("its pulse is back"),
		},
		{
			name:    "switched",
			doc:     "A blue-green deploy switched the endpoints to the other set of instances.",
			always:  "reason",
			example: exampleReason("the endpoints point to deploy 4; deploy 3 keeps running for 10m"),
		},
		{
			name:    "old_set_stopped",
			doc:     "The old set of a blue-green deploy is stopped.",
			example: exampleState("succeeded"),
		},
		{
			name:    "succeeded",
			doc:     "All instances run the new spec and serve, and every step's conditions were met.",
			example: exampleState("succeeded"),
		},
		{name: "rolling_back",
			doc:    "The deploy failed or was cancelled, and its instances return to the earlier deploy.",
			always: "reason",
			example: exampleEnd("rolling_back",
				"instance 1 failed once (none tolerated): exited with status 2 after 907ms")},
		{name: "rolled_back", doc: "The deploy failed, and all instances are back on the earlier deploy.",
			always: "reason",
			example: exampleEnd("rolled_back", "instance 1 failed once (none tolerated): "+
				"exited with status 2 after 907ms; the instances are back on deploy 3")},
		{name: "failed", doc: "The deploy failed, and its instances stay on their current spec.", always: "reason",
			example: exampleEnd("failed", "no instance became ready within 10m; there is no earlier deploy to return "+
				"to, so its instances stay as they are")},
		{
			name:    "cancelled",
			doc:     "A user cancelled the deploy, or removed its job.",
			always:  "reason",
			example: exampleEnd("cancelled", "cancelled by ann; the instances are back on deploy 3"),
		},
		{
			name:    "superseded",
			doc:     "A later deploy of the job replaced this one.",
			always:  "reason",
			example: exampleEnd("superseded", "superseded by deploy 5"),
		},
	},
}

var groupEvents = kindTable{
	name: "deploy_group",
	doc: "A deploy group deploys several jobs, one after the other, and rolls all of them back if one fails. " +
		"`object` is its ID. " +
		"The deploy of each member publishes its own events.",
	always:    "object state",
	sometimes: "reason message",
	example:   EventData{Object: "yqly-00000k", State: "in_progress", Message: "release 12", Actor: "ann"},
	types: []typeRow{
		{name: "started", doc: "The group began."},
		{name: "rolling_back", doc: "A member failed, or a user cancelled the group. The members roll back.",
			always: "reason",
			example: exampleEnd("rolling_back",
				"deploy 4 of web/prod/hello was rolled back: no instance became ready within 10m")},
		{name: "quarantined", doc: "Work on the group made the leader fail, so it stops until an operator releases it.",
			always: "reason", example: exampleReason("the scheduler failed while advancing it")},
		{name: "released", doc: "The group's quarantine has ended."},
		{name: "succeeded", doc: "The deploys of all members succeeded.", example: exampleState("succeeded")},
		{name: "superseded", doc: "A newer change of a member has stopped the group, which rolls nothing back.",
			always: "reason", example: exampleEnd("superseded", "superseded by deploy group yqly-00000m of ann")},
		{name: "rolled_back", doc: "All members are back on their earlier deploys.", always: "reason",
			example: exampleEnd("rolled_back",
				"deploy 4 of web/prod/hello was rolled back: no instance became ready within 10m")},
		{name: "failed", doc: "A member could not roll back; `reason` says which, and why.", always: "reason",
			example: exampleEnd("failed",
				"cancelled by ann; web/prod/db is left unchanged: deploy 3 is no longer kept")},
	},
}

var jobEvents = kindTable{
	name: "job",
	doc: "Changes that users make to a job, other than deploys, and services that keep failing. " +
		"`actor` is the user, or `perigee` for automatic changes.",
	always:    "job",
	sometimes: "reason message until diagnosis",
	example:   EventData{Job: "web/prod/hello", Actor: "ann"},
	types: []typeRow{
		{name: "created", doc: "The job is new. Its first deploy follows."},
		{
			name: "scaled",
			doc: "The number of instances changed, alone or with a deploy or rollback; " +
				"or a temporary number was extended. For autoscaling, `reason` has the arithmetic.",
			always:  "message",
			example: func(d *EventData) { d.Message = "from 2 to 3 instances" },
		},
		{name: "autoscale_limited", doc: "An autoscaled service stays below its demand: `reason` is `max`, `quota` " +
			"or `cluster`. There is one such event while the limit lasts.", always: "message reason actor",
			example: func(d *EventData) {
				d.Actor, d.Reason, d.Message = "perigee", string(AutoscaleLimitMax),
					"the demand is 52 instances, and autoscale.max is 40"
			}},
		{
			name: "paused",
			doc: "The job is paused: nothing starts, and the tasks of a service stop. " +
				"Tasks of runs that have reached an agent continue.",
			example: exampleReason("maintenance of the database"),
		},
		{name: "resumed", doc: "The job is no longer paused."},
		{name: "health_skipped", doc: "The service's health checks are ignored up to the time in `until`."},
		{name: "health_checked",
			doc: "The service's health checks count again, on request or because the skip has expired."},
		{name: "reverted", doc: "A temporary change was reverted: `message` is `scale`, `pause` or `skip-health`.",
			always: "message reason actor", example: func(d *EventData) {
				d.Message, d.Reason, d.Actor = "scale", "the change by ann has expired", "perigee"
			}},
		{name: "balanced", doc: "The job's load balancer confirmed a request; `message` has what it added and " +
			"removed, `reason` its response.", always: "deploy message reason actor", example: func(d *EventData) {
			d.Deploy, d.Actor, d.Message, d.Reason = 4, "perigee",
				"adds agent17.example.com:31000; removes agent4.example.com:31005", "SUCCESS"
		}},
		{name: "balancer_failed",
			doc: "The job's load balancer rejected a request, or did not confirm it in time. " +
				"The request is retried.",
			always: "deploy message reason actor", example: func(d *EventData) {
				d.Deploy, d.Actor, d.Message, d.Reason = 4, "perigee", "adds agent17.example.com:31000",
					"FAILED: the group main does not exist"
			}},
		{name: "balancer_lost", doc: "The job's load balancer no longer has instances that it had confirmed; " +
			"`message` has them. They are added again.", always: "deploy message reason actor",
			example: func(d *EventData) {
				d.Deploy, d.Actor, d.Message, d.Reason = 4, "perigee", "agent17.example.com:31000",
					"the load balancer no longer lists them: Perigee adds them again"
			}},
		{name: "failing", doc: "The service keeps failing: an instance has failed five times in a row soon after its " +
			"start. There is one such event until the service has recovered.", always: "deploy reason",
			example: func(d *EventData) {
				d.Deploy, d.Actor, d.Reason = 4, "",
					"instance 1 failed 5 times in a row: exited with status 2 after 907ms"
			}},
		{
			name:    "recovered",
			doc:     "The service no longer fails: all instances serve, and have for a while.",
			always:  "deploy",
			example: func(d *EventData) { d.Deploy, d.Actor = 4, "" },
		},
		{name: "quarantined", doc: "Work on the job made the leader fail, so the job is quarantined: its tasks keep " +
			"running, and nothing is started or stopped until an operator releases it.", always: "reason actor",
			example: func(d *EventData) {
				d.Actor, d.Reason = "perigee", "the scheduler failed while handling a timer"
			}},
		{name: "released", doc: "The job's quarantine has ended."},
		{name: "removing", doc: "The job's tasks stop. The job is removed after that."},
		{name: "removed", doc: "The job is gone. A new job may take its name."},
	},
}
