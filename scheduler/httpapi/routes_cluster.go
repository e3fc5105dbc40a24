package httpapi

import (
	"net/http"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/query/search"
)

func (r routes) history() {
	const path = "/v1/history"
	history := historyHandlers{r.handlerDeps}
	r.tag = "history"
	handle(r, operation{id: "get-history", route: "GET " + path,
		summary: "Get the completeness of this scheduler's history",
		description: "If history is turned off or cannot be read, its operations respond with 503 and the " +
			"reason.",
		perm: reader(ofAnyTeam)}, history.getHistory)
	handle(r,
		operation{id: "list-past-tasks", route: "GET " + path + "/tasks", summary: "List finished tasks, latest first",
			description: "`from` and `to` select the tasks that ran at any time in between. " +
				"Each scheduler responds from its own history, unless they share one; " +
				"`history` says how complete it is.",
			perm: reader(ofAnyTeam)}, history.listPastTasks)
	handle(r, operation{id: "get-past-task", route: "GET " + path + "/tasks/{task}",
		summary: "Get a finished task with its timeline",
		perm:    reader(ofPastTask)}, history.getPastTask)
	handle(r, operation{id: "list-past-runs", route: "GET " + path + "/runs",
		summary: "List finished runs, latest first", perm: reader(ofAnyTeam)}, history.listPastRuns)
	handle(r, operation{id: "get-past-run", route: "GET " + path + "/runs" + jobSegments + "/{run}",
		summary: "Get a finished run", perm: reader(ofJob)}, history.getPastRunWithActions)
	handle(r, operation{id: "list-past-deploys", route: "GET " + path + "/deploys",
		summary: "List finished deploys, latest first",
		perm:    reader(ofAnyTeam)}, history.listPastDeploys)
	handle(r, operation{id: "get-past-deploy", route: "GET " + path + "/deploys" + jobSegments + "/{number}",
		summary: "Get a finished deploy with its spec",
		perm:    reader(ofJob)}, history.getPastDeployWithActions)
	handle(r, operation{id: "list-past-events", route: "GET " + path + "/events", summary: "List events, newest first",
		perm: reader(ofAnyTeam)}, history.listPastEvents)
	handle(r, operation{id: "get-past-event", route: "GET " + path + "/events/{event}", summary: "Get an event",
		perm: reader(ofPastEvent)}, history.getPastEvent)
}

func (r routes) events() {
	r.tag = "events"
	handle(r, operation{id: "follow-events", route: "GET /v1/events", summary: "Stream events, as server-sent events",
		description: "The data of each event is an `Event`, a CloudEvent 1.0. With Last-Event-ID or " +
			"`after`, the stream continues after that event. See docs/reference/events.md for the types, and " +
			"for how to resume.",
		perm: reader(ofAnyTeam), extraStatuses: []int{http.StatusGone}, content: serverSentEvents},
		eventHandlers{r.handlerDeps}.followEvents)
}

// webhooks registers the operations on webhooks. They need the operator role, since receivers get all events without a
// token.
func (r routes) webhooks() {
	const path, itemPath = "/v1/webhooks", "/v1/webhooks/{webhook}"
	webhooks := webhookHandlers{r.handlerDeps}
	r.tag = "webhooks"
	write(r, operation{id: "create-webhook", route: "POST " + path, summary: "Create a webhook",
		description: "Only this response has the secret that signs deliveries. A request that is repeated " +
			"with its idempotency key returns it again, until the webhook changes. See docs/users/webhooks.md " +
			"for how to verify deliveries.",
		perm: operator(ofBody), maxBody: maxNotesBody, extraStatuses: []int{http.StatusCreated}},
		webhooks.createWebhook)
	read(r, operation{id: "list-webhooks", route: "GET " + path, summary: "List webhooks, oldest first",
		perm: operator(ofAnyTeam)}, webhooks.listWebhooks)
	read(r, operation{id: "get-webhook", route: "GET " + itemPath, summary: "Get a webhook",
		perm: operator(ofWebhook), headers: headerDocs{etag: "Revision of the webhook, for If-Match"}},
		webhooks.getWebhook)
	write(r, operation{id: "update-webhook", route: "PUT " + itemPath, summary: "Change a webhook",
		description: "Replaces everything but the team.",
		perm:        operator(ofWebhook), maxBody: maxNotesBody}, webhooks.updateWebhook)
	handle(r, operation{id: "remove-webhook", route: "DELETE " + itemPath,
		summary: "Remove a webhook and its dead letters", perm: operator(ofWebhook)}, webhooks.removeWebhook)
	write(r, operation{id: "rotate-webhook-secret", route: "POST " + itemPath + "/rotate-secret",
		summary:     "Sign deliveries with a new secret",
		description: "The old secrets stay valid for a while. Only this response has the new secret.",
		perm:        operator(ofWebhook), optionalBody: true}, webhooks.rotateSecret)
	write(r,
		operation{id: "enable-webhook", route: "POST " + itemPath + "/enable", summary: "Enable a disabled webhook",
			description: "Deliveries continue with new events, or with `replay` where they stopped.",
			perm:        operator(ofWebhook), optionalBody: true}, webhooks.enableWebhook)
	write(r, operation{id: "disable-webhook", route: "POST " + itemPath + "/disable", summary: "Disable a webhook",
		perm: operator(ofWebhook), maxBody: maxNotesBody, optionalBody: true}, webhooks.disableWebhook)
	handle(r, operation{id: "test-webhook", route: "POST " + itemPath + "/test",
		summary:     "Send a test event and report the result",
		description: "If the consumer accepts it, pending events are delivered immediately.",
		perm:        operator(ofWebhook)}, webhooks.testWebhook)
	read(r, operation{id: "get-webhook-deliveries", route: "GET " + itemPath + "/deliveries",
		summary: "Get the progress of a webhook's deliveries",
		perm:    operator(ofWebhook), servedBy: leaderOnly}, webhooks.getDeliveries)
	read(r, operation{id: "list-dead-letters", route: "GET " + itemPath + "/dead-letters",
		summary: "List events that could not be delivered",
		perm:    operator(ofWebhook)}, webhooks.listDeadLetters)
	write(r, operation{id: "redeliver-dead-letters", route: "POST " + itemPath + "/dead-letters/redeliver",
		summary: "Redeliver dead letters",
		perm:    operator(ofWebhook), maxBody: maxNotesBody, optionalBody: true}, webhooks.redeliver)
	write(r,
		operation{id: "drop-dead-letters", route: "DELETE " + itemPath + "/dead-letters", summary: "Drop dead letters",
			perm: operator(ofWebhook), maxBody: maxNotesBody, optionalBody: true}, webhooks.dropDeadLetters)
}

func (r routes) cluster() {
	const agentsPath, holdsPath, quotaPath = "/v1/agents", "/v1/holds", "/v1/quotas/{team}"
	jobs, agents, holds := jobHandlers{r.handlerDeps}, agentHandlers{r.handlerDeps}, holdHandlers{r.handlerDeps}
	quotas, schedulers := quotaHandlers{r.handlerDeps}, schedulerHandlers{r.peers}
	cluster := clusterHandlers{r.handlerDeps, search.NewIndex(r.specs), r.files()}
	pastUsage := usageHandlers{r.handlerDeps}
	r.tag = "cluster"
	read(r, operation{id: "search", route: "GET /v1/search", summary: "Find jobs, agents, tasks, runs and deploys",
		description: "All words must match, in any case. Finds jobs by name, owner or label; agents by " +
			"host; tasks by port or the start of their ID; runs by ID, group or requester; and deploys by " +
			"message, author, link or Git hash. It does not search history.",
		perm: reader(ofAnyTeam)}, cluster.search)
	read(r, operation{id: "list-pending", route: "GET /v1/pending", summary: "Explain why tasks are pending, by job",
		perm: reader(ofAnyTeam), servedBy: leaderFirst}, jobs.listPending)
	read(r, operation{id: "get-summary", route: "GET /v1/summary",
		summary: "Summarize the cluster: agents, resources, jobs, deploys and pending tasks",
		perm:    reader(ofAnyTeam), servedBy: leaderFirst}, cluster.getSummary)
	read(r, operation{id: "get-queue", route: "GET /v1/queue",
		summary: "Get the work that waits for placement, and how many more machines would help",
		description: "The totals are those of the whole cluster; the lists have the jobs that the caller " +
			"may see. `need` is meant for autoscalers. It accounts for running tasks, their durations, and the " +
			"runs to expect at the last hour's rate, and leaves out tasks that no new machine would help.",
		perm: reader(ofAnyTeam), servedBy: leaderOnly}, cluster.getQueue)
	read(r, operation{id: "list-idle-agents", route: "GET /v1/idle-agents",
		summary: "List the agents that the cluster can spare, in the order in which to remove them",
		description: "It never lists an agent that is dedicated, that has a reservation for another role or a " +
			"persistent volume, or on which other frameworks may have tasks.",
		perm: reader(ofAnyTeam), servedBy: leaderOnly}, cluster.getIdleAgents)
	read(r, operation{id: "get-waste", route: "GET /v1/usage/waste",
		summary: "List the jobs that request much more than they use, with suggested resources",
		description: "Services are judged by the last 7 days, once they have been measured for 10 minutes. Other " +
			"jobs are judged by the last 30 days, in which at least 3 runs must have succeeded.",
		perm: reader(ofAnyTeam), servedBy: leaderOnly}, pastUsage.getWaste)
	read(r, operation{id: "get-usage-totals", route: "GET /v1/usage/totals",
		summary:     "Get the CPU-hours and GiB-hours that jobs or teams requested and used",
		description: "The period is 30 days by default. Jobs that have been removed count too.",
		perm:        reader(ofAnyTeam), servedBy: leaderFirst}, pastUsage.getUsageTotals)
	read(r, operation{id: "get-usage-history", route: "GET " + jobPath + "/usage",
		summary: "Get the requested and used CPUs and memory of a job over time",
		description: "The period is a day by default. The step is a minute, 10 minutes, an hour, 4 hours or a day: " +
			"the shortest that is still stored and gives at most about 200 points. It also works for a job that " +
			"has been removed.",
		perm: reader(ofJob), servedBy: leaderFirst}, pastUsage.getUsageHistory)
	read(r, operation{id: "get-usage", route: "GET /v1/usage",
		summary: "Get the CPU, memory and disk that tasks use, now and in the last hour",
		description: "Agents are polled every 30 s (`mesos.usage_interval`). A new leader begins with an " +
			"empty hour. Slow agents are polled less often, so that responding takes at most 2% of their time. " +
			"The leader measures at most 100 agents and 10,000 tasks a second. Disk usage needs the isolator " +
			"`disk/du` or `disk/xfs`.",
		perm: reader(ofAnyTeam), servedBy: leaderOnly}, cluster.getUsage)

	read(r, operation{id: "list-agents", route: "GET " + agentsPath, summary: "List agents by host name",
		description: "During a failover, `total` and `offered` may be unknown and 0, and `note` says why.",
		perm:        reader(ofAnyTeam), servedBy: leaderFirst}, agents.listAgents)
	read(r, operation{id: "get-agent", route: "GET " + agentsPath + "/{agent}",
		summary: "Get an agent by ID or host name", perm: reader(ofAnyTeam), servedBy: leaderFirst}, agents.getAgent)
	write(r,
		operation{id: "freeze-agents", route: "POST " + agentsPath + "/freeze", summary: "Place no new tasks on agents",
			perm: operator(ofCluster), maxBody: maxSpecBody, extraStatuses: []int{http.StatusNotFound}},
		agents.freezeAgents)
	write(r, operation{id: "drain-agents", route: "POST " + agentsPath + "/drain",
		summary: "Freeze agents, and move their tasks",
		description: "Begins immediately, and warns of jobs whose images or artifacts are gone. " +
			"Instances of services are replaced elsewhere first, " +
			"as far as their jobs allow. Runs may end; tasks that still run at the deadline are stopped, " +
			"and runs are retried elsewhere. An agent without Perigee's tasks is drained, " +
			"and its `others.remains` says what other frameworks still have there.",
		perm: operator(ofCluster), maxBody: maxSpecBody, extraStatuses: []int{http.StatusNotFound}},
		agents.drainAgents)
	write(r, operation{id: "decommission-agents", route: "POST " + agentsPath + "/decommission",
		summary:     "Drain agents permanently",
		description: "Like draining them, until other agents have taken the place of these.",
		perm:        operator(ofCluster), maxBody: maxSpecBody, extraStatuses: []int{http.StatusNotFound}},
		agents.decommissionAgents)
	write(r, operation{id: "activate-agents", route: "POST " + agentsPath + "/activate",
		summary: "Place new tasks on agents again",
		description: "For an area, ends the holds that were requested for it. For an agent, ends its drains, " +
			"or else its freezes, or else its decommissions. Agents that are still held are named in `warnings` " +
			"instead of `hosts`.",
		perm: operator(ofCluster), maxBody: maxSpecBody, extraStatuses: []int{http.StatusNotFound}},
		agents.activateAgents)
	read(r, operation{id: "list-dedications", route: "GET /v1/dedications",
		summary:     "List the dedications of agents, with their hosts",
		description: "It includes those that follow from the attribute `dedicated`.",
		perm:        reader(ofAnyTeam), servedBy: leaderFirst}, agents.listDedications)
	write(r, operation{id: "dedicate-agents", route: "POST " + agentsPath + "/dedicate",
		summary: "Set agents aside for some jobs",
		description: "Replaces the earlier dedication of the same hosts or attributes. A host's own dedication " +
			"replaces those of its attributes. `host=NAME` is a machine that may not have joined yet. " +
			"Tasks that are already there keep running.",
		perm: operator(ofCluster), maxBody: maxSpecBody, extraStatuses: []int{http.StatusNotFound}},
		agents.dedicateAgents)
	write(r, operation{id: "undedicate-agents", route: "POST " + agentsPath + "/undedicate",
		summary: "End dedications of agents",
		description: "Agents that are still dedicated are named in `warnings` instead of `hosts`. " +
			"A host that is only dedicated through an attribute is a conflict.",
		perm: operator(ofCluster), maxBody: maxSpecBody, extraStatuses: []int{http.StatusNotFound}},
		agents.undedicateAgents)
	write(r, operation{id: "check-sources", route: "POST /v1/sources/check",
		summary: "Check that the images and artifacts of current deploys still exist",
		description: "Waits at most 10 seconds, or 2 for selected agents; slower checks continue. " +
			"A job with a lost source needs attention.",
		perm: operator(ofCluster), maxBody: maxSpecBody, optionalBody: true,
		extraStatuses: []int{http.StatusNotFound}}, agents.checkSources)
	write(r, operation{id: "pull-image", route: "POST " + agentsPath + "/{agent}/images",
		summary: "Have an agent pull a container image in advance",
		description: "The pull continues even if no client waits. Repeat the request until `state` is no " +
			"longer `pulling`.",
		perm: operator(ofCluster), extraStatuses: []int{http.StatusNotFound}}, agents.pullImage)
	write(r, operation{id: "rebalance", route: "POST /v1/rebalance",
		summary: "Spread services evenly again, and move their instances off dedicated agents",
		description: "Replacements start first. For the spread, one instance of each service moves at a time. " +
			"With `plan`, only lists the moves.",
		perm: deployer(ofAnyTeam), maxBody: maxSpecBody, optionalBody: true}, jobs.rebalance)

	read(r, operation{id: "list-holds", route: "GET " + holdsPath,
		summary: "List the work that is held in the whole cluster", perm: reader(ofAnyTeam)}, holds.listHolds)
	write(r, operation{id: "hold-work", route: "POST " + holdsPath,
		summary:     "Hold new deploys, crons or bounces in the whole cluster",
		description: "Each request that the hold rejects gets the reason.",
		perm:        operator(ofCluster)}, holds.holdWork)
	handle(r, operation{id: "resume-work", route: "DELETE " + holdsPath + "/{work}", summary: "End a hold",
		perm: operator(ofCluster)}, holds.resumeWork)

	quarantines := quarantineHandlers{r.handlerDeps}
	read(r, operation{id: "list-quarantines", route: "GET /v1/quarantines",
		summary: "List the objects that the scheduler has quarantined after a failure", perm: reader(ofAnyTeam)},
		quarantines.list)
	write(r, operation{id: "release-quarantine", route: "POST /v1/quarantines/release", summary: "End a quarantine",
		description: "If its cause persists, the scheduler begins a new one.",
		perm:        operator(ofCluster), extraStatuses: []int{http.StatusNotFound}}, quarantines.release)

	read(r, operation{id: "list-quotas", route: "GET /v1/quotas", summary: "List the quotas and usage of teams",
		perm: reader(ofAnyTeam)}, quotas.listQuotas)
	read(r, operation{id: "get-quota", route: "GET " + quotaPath, summary: "Get the quota and usage of a team",
		perm: reader(ofAnyTeam)}, quotas.getQuota)
	write(r, operation{id: "set-quota", route: "PUT " + quotaPath, summary: "Set the quota of a team",
		description: "Stops nothing that runs. A deploy that would exceed the quota is rejected, " +
			"and runs wait until their team uses less.",
		perm: operator(ofCluster)}, quotas.setQuota)
	write(r, operation{id: "update-quota", route: "PATCH " + quotaPath, summary: "Change parts of a team's quota",
		description: "Keeps `production`, `other` and `weight` if they are absent. An empty object lifts the limits.",
		perm:        operator(ofCluster)}, quotas.updateQuota)
	handle(r, operation{id: "remove-quota", route: "DELETE " + quotaPath, summary: "Remove the quota of a team",
		perm: operator(ofCluster)}, quotas.removeQuota)

	users := userHandlers{r.handlerDeps}
	read(r, operation{id: "list-unix-users", route: "GET /v1/unix-users",
		summary: "List the Unix users of each team and stage", perm: reader(ofAnyTeam)}, users.listUsers)
	write(r, operation{id: "switch-unix-users", route: "POST /v1/unix-users/switch",
		summary: "Give stages their own Unix users",
		description: "Replaces the tasks of their services, within the disruption budgets. Active runs finish with " +
			"their earlier user. Changes all stages or none, and cannot be undone.",
		perm: operator(ofCluster), extraStatuses: []int{http.StatusNotFound}}, users.switchUsers)

	handle(r, operation{id: "get-scheduler", route: "GET " + schedulerPath,
		summary: "Get this scheduler's role, and the leader", perm: reader(ofPeer),
		servedBy: thisScheduler}, schedulers.getScheduler)
	handle(r, operation{id: "list-schedulers", route: "GET /v1/schedulers",
		summary: "List all live schedulers, the leader first", perm: reader(ofAnyTeam),
		servedBy: thisScheduler}, schedulers.listSchedulers)
	handle(r, operation{id: "step-down", route: "POST " + schedulerPath + "/step-down",
		summary: "Hand leadership over to another scheduler",
		description: "Returns when another scheduler can lead. The old leader becomes a standby. Send the " +
			"request only once: a repetition would make the next leader step down too. If no other scheduler " +
			"can lead, the status is 409.",
		perm: operator(ofCluster)}, schedulers.stepDown)
	read(r,
		operation{id: "backup-state", route: "GET /v1/state/backup", summary: "Download a backup of the whole state",
			description: "Returns a file for `perigee state restore`. It contains all secrets. Any scheduler " +
				"can make it. It ends with a checksum, so `perigee state inspect` detects a broken download.",
			perm: admin(ofCluster), content: octets, servedBy: readRouting{pinnedWithoutLeader: true}},
		backupHandlers{r.handlerDeps, make(chan struct{}, maxBackups)}.backupState)
	handle(r, operation{id: "accept-journal", route: "POST /v1/state/accept",
		summary: "Continue from a journal that has lost entries",
		description: "Ends the refusal that `older_journal` of a scheduler describes. The cluster continues as after " +
			"a restore of the journal: later changes are lost, and tasks that it does not know are killed. If no " +
			"scheduler refuses the journal, the status is 409.",
		perm: admin(ofCluster)}, schedulers.acceptJournal)
	handle(r, operation{id: "get-profile", route: "GET /v1/profiles/{kind}",
		summary:     "Take a CPU or memory profile of this scheduler",
		description: "Returns a file for `go tool pprof` or `go tool trace`. A standby profiles itself.",
		perm:        admin(ofCluster), content: octets, extraStatuses: []int{http.StatusConflict},
		servedBy: thisScheduler}, profileHandlers{r.handlerDeps}.getProfile)
}

func (r routes) secrets() {
	const path = "/v1/secrets/{team}/{name}"
	secrets := secretHandlers{r.handlerDeps}
	r.tag = "secrets"
	read(r, operation{id: "list-secrets", route: "GET /v1/secrets",
		summary: "List stored secrets by name, without their values", perm: reader(ofAnyTeam)}, secrets.listSecrets)
	read(r,
		operation{id: "get-secret", route: "GET " + path,
			summary: "Get the fields, versions and users of a stored secret, without its values",
			perm:    reader(ofAnyTeam)}, secrets.getSecret)
	write(r, operation{id: "set-secret", route: "POST " + path, summary: "Set fields of a stored secret",
		description: "Makes a new version, in which other fields stay as they are. Jobs get it at the next start of " +
			"their tasks, or by a deploy that begins now, as they specify.",
		perm: deployer(ofSecret), maxBody: maxSecretBody, extraStatuses: []int{http.StatusCreated}},
		secrets.setSecret)
	write(r, operation{id: "roll-back-secret", route: "POST " + path + "/rollback",
		summary: "Store the values of an earlier version of a secret as a new version",
		description: "Jobs get it like any new version. Without `to`, nothing changes if the newest version is " +
			"already a rollback: the status is 200 for an hour, and 409 after that.",
		perm: deployer(ofSecret), maxBody: maxSmallBody, optionalBody: true}, secrets.rollBackSecret)
	handle(r,
		operation{id: "remove-secret", route: "DELETE " + path, summary: "Remove a stored secret with all its versions",
			description: "Rejected while jobs or Git repositories use the secret, unless `force` is true.",
			perm:        deployer(ofSecret)}, secrets.removeSecret)
	handle(r, operation{id: "reseal-secrets", route: "POST /v1/secrets/reseal",
		summary:     "Encrypt all stored secrets with the first key",
		description: "After that, the other keys in the file of `secrets.key` are no longer needed.",
		perm:        admin(ofCluster)}, secrets.resealSecrets)
}

func (r routes) identity() {
	const keys, grants = "/v1/identity/keys", "/v1/identity/grants"
	s := identityHandlers{r.handlerDeps}
	// Its body contains a key.
	r.handleRaw(operation{id: "give-identity", route: "POST " + api.IdentityTokensPath, perm: anyone, unlimited: true},
		s.serveTaskTokens)
	// Verifiers send no token, and a 429 would make them reject tasks.
	r.handleRaw(operation{id: "get-discovery", route: "GET " + api.IssuerDiscoveryPath, perm: anyone, unlimited: true,
		servedBy: thisScheduler}, s.serveDiscovery)
	r.handleRaw(operation{id: "get-key-set", route: "GET " + api.IssuerKeysPath, perm: anyone, unlimited: true,
		servedBy: leaderFirst}, s.serveKeySet)
	r.tag = "access"
	read(r, operation{id: "get-issuer", route: "GET /v1/identity",
		summary: "Get the issuer of tasks' identity tokens, with its signing keys",
		perm:    reader(ofAnyTeam), servedBy: leaderFirst}, s.getIssuer)
	handle(r, operation{id: "create-signing-key", route: "POST " + keys, summary: "Start a rotation of the signing key",
		description: "The new key signs once the issuer's URL has served it for `identity.rotation_delay`.",
		perm:        admin(ofCluster)}, s.createKey)
	handle(r, operation{id: "activate-signing-key", route: "POST " + keys + "/{key}/activate",
		summary: "Sign with the pending key now", perm: admin(ofCluster)}, s.activateKey)
	handle(r, operation{id: "remove-signing-key", route: "DELETE " + keys + "/{key}",
		summary: "Remove a pending or retired key, which revokes its tokens", perm: admin(ofCluster)}, s.removeKey)
	read(r, operation{id: "list-job-grants", route: "GET " + grants, summary: "List the roles of jobs in this API",
		perm: viewer(ofAnyTeam)}, s.listGrants)
	write(r, operation{id: "grant-job", route: "POST " + grants + jobSegments, summary: "Grant a role to a job's tasks",
		description: "The caller must also be an admin of the team and stages in the body.",
		perm:        admin(ofJob)}, s.grantJob)
	handle(r, operation{id: "remove-job-grant", route: "DELETE " + grants + jobSegments,
		summary:     "Remove a job's role in a team",
		description: "For operators of the job, and admins of the team in which it has the role.",
		perm:        operator(ofAnyTeam)}, s.removeGrant)
}

func (r routes) access() {
	const path = "/v1/tokens"
	tokens, audit := tokenHandlers{r.handlerDeps}, auditHandlers{r.handlerDeps, r.rejections}
	r.tag = "access"
	handle(r, operation{id: "get-caller", route: "GET /v1/whoami", summary: "Get the caller's identity and permissions",
		perm: anyAuthenticated}, tokens.getCaller)
	handle(r, operation{id: "get-login", route: "GET /v1/login", summary: "Get the ways to sign in to this cluster",
		perm: anyone}, tokens.getLogin)
	read(r, operation{id: "list-tokens", route: "GET " + path, summary: "List tokens by ID",
		description: "It lists only the tokens that the caller could create. The last use is accurate to " +
			"about two minutes.",
		perm: admin(ofAnyTeam)},
		tokens.listTokens)
	write(r, operation{id: "create-token", route: "POST " + path, summary: "Create a token",
		description: "Only this response has the token itself; repeating the request with the same " +
			"Idempotency-Key does not return it again. The caller must be an admin wherever the new token is " +
			"valid.",
		perm: admin(ofBody), extraStatuses: []int{http.StatusCreated}}, tokens.createToken)
	write(r, operation{id: initTokenOp, route: "POST " + path + "/init",
		summary: "Create the first token, for an admin of all teams",
		description: "Needs the code that the leader writes to its log, or `access.init_code`. " +
			"Works only while there is no token.",
		perm: anyone, extraStatuses: []int{http.StatusCreated}}, tokens.initToken) // its body contains a code
	handle(r, operation{id: "revoke-token", route: "DELETE " + path + "/{token}", summary: "Revoke a token",
		description: "Takes effect immediately. A token can always revoke itself.",
		perm:        admin(ofToken)}, tokens.revokeToken)
	handle(r,
		operation{id: "list-audit", route: "GET /v1/audit", summary: "List writes and what they changed, newest first",
			description: "Comes from history and, for the latest writes, from memory.",
			perm:        operator(ofAnyTeam)}, audit.listAudit)
	handle(r, operation{id: "list-refusals", route: "GET /v1/audit/refusals",
		summary: "List the latest requests that this scheduler rejected with 401, 403 or 429",
		perm:    admin(ofCluster)}, audit.listRejections)
}
