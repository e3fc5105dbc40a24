package httpapi

import (
	"fmt"
	"net/http"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/execstream"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/discovery"
	"github.com/perigee-sched/perigee/scheduler/discovery/endpointfiles"
	"github.com/perigee-sched/perigee/scheduler/tasks/tasklog"
)

func (r routes) jobs() {
	jobs, deploys := jobHandlers{r.handlerDeps}, deployHandlers{r.handlerDeps}
	r.tag = "jobs"
	read(r, operation{id: "list-jobs", route: "GET /v1/jobs", summary: "List jobs",
		description: "The jobs are listed without their specs.",
		perm:        reader(ofAnyTeam)}, jobs.listJobs)
	read(r, operation{id: "get-job", route: "GET " + jobPath, summary: "Get a job with its spec",
		perm: reader(ofJob), servedBy: leaderIf(jobNeedsLeader),
		headers: headerDocs{etag: "Revision of the job, for If-Match"}}, jobs.getJob)
	write(r, operation{id: "put-job", route: "PUT " + jobPath, summary: "Create a job or deploy a new spec",
		description: "Returns 201 if the job is new. A spec that equals the current one changes nothing: " +
			"200, and `changed` is false. `warnings` points out valid input that may be a mistake. To record " +
			"an author or links, deploy with `POST …/deploys` instead.",
		perm: deployer(ofJob), maxBody: maxSpecBody, extraStatuses: []int{http.StatusCreated}}, jobs.putJob)
	handle(r, operation{id: "remove-job", route: "DELETE " + jobPath, summary: "Remove a job and stop its tasks",
		perm: deployer(ofJob)}, jobs.removeJob)
	handle(r, operation{id: "pause-job", route: "POST " + jobPath + "/pause", summary: "Pause a job",
		description: "Stops the tasks of a service. Nothing new starts until the job is resumed, or the " +
			"time in `for` is over. The runs of a cron or batch job that have reached an agent continue.",
		perm: deployer(ofJob)}, jobs.pauseJob)
	handle(r, operation{id: "resume-job", route: "POST " + jobPath + "/resume", summary: "Resume a paused job",
		perm: deployer(ofJob)}, jobs.resumeJob)
	write(r, operation{id: "scale-job", route: "PUT " + jobPath + "/instances", summary: "Scale a service",
		perm: deployer(ofJob)}, jobs.scaleJob)
	write(r, operation{id: "scale-job-for", route: "POST " + jobPath + "/scale",
		summary: "Scale a service, permanently or for a time",
		description: "With `for`, the service returns to the old number of instances after that time. The " +
			"job's `timed` lists such changes, and the event `job.reverted` reports their end. For an " +
			"autoscaled service, autoscaling resumes instead, by default after an hour.",
		perm: deployer(ofJob)}, jobs.scaleFor)
	read(r, operation{id: "get-autoscale", route: "GET " + jobPath + "/autoscale",
		summary:     "Get the latest evaluation of an autoscaled service",
		description: "The job's `autoscaling` has the last change. Returns 404 until the leader has evaluated it.",
		perm:        reader(ofJob), servedBy: leaderOnly}, jobs.getAutoscale)
	handle(r, operation{id: "resume-autoscaling", route: "POST " + jobPath + "/autoscale",
		summary: "End the manual scale of an autoscaled service",
		perm:    deployer(ofJob)}, jobs.resumeAutoscaling)
	handle(r, operation{id: "skip-health", route: "POST " + jobPath + "/skip-health",
		summary: "Ignore a service's health checks for a time",
		description: "Until then, an instance is ready as soon as it runs. Old and new tasks keep running " +
			"their checks, but a failure neither withdraws nor stops them.",
		perm: deployer(ofJob)}, jobs.skipHealth)
	handle(r, operation{id: "heed-health", route: "DELETE " + jobPath + "/skip-health",
		summary: "Stop ignoring a service's health checks",
		perm:    deployer(ofJob)}, jobs.heedHealth)
	write(r, operation{id: "restart-instance", route: "POST " + jobPath + "/instances/{instance}/restart",
		summary:     "Replace the task of one instance",
		description: "The new task starts before the old one stops, where the job allows that.",
		perm:        deployer(ofJob), maxBody: maxNotesBody, optionalBody: true}, deploys.restartInstance)
	read(r, operation{id: "get-job-pending", route: "GET " + jobPath + "/pending",
		summary: "Explain why a job's tasks are pending",
		perm:    reader(ofJob), servedBy: leaderFirst}, jobs.getPending)
	handle(r, operation{id: "read-job-log", route: "GET " + jobPath + "/log",
		summary: "Read the output of a job's tasks, merged by time, or follow it",
		description: "Includes all instances or runs, and ended tasks for as long as their agents keep the " +
			"files. Empty lines are heartbeats. Times come from the agents' clocks.",
		perm: viewer(ofJob), content: linesOf[api.JobLogLine]()}, r.files().readJobLog)
	read(r, operation{id: "get-endpoints", route: "GET " + jobPath + "/endpoints",
		summary:     "List the instances of a service that serve",
		description: "These are the instances that are ready, and are not being stopped.",
		servedBy:    feedOfRouters,
		perm:        reader(ofJob)}, jobs.getEndpoints)
	read(r, operation{id: "follow-endpoints", route: "GET " + jobPath + "/endpoints/watch",
		summary: "Stream the instances that serve, as server-sent events",
		description: "The data of each event is the whole list, as `Endpoints`. It is sent at the start, " +
			"and after each change.",
		servedBy: feedOfRouters,
		perm:     reader(ofJob), content: serverSentEvents}, jobs.followEndpoints)
}

func (r routes) deploys() {
	const groupsPath = "/v1/deploy-groups"
	jobs, deploys, groups := jobHandlers{r.handlerDeps}, deployHandlers{r.handlerDeps}, groupHandlers{r.handlerDeps}
	r.tag = "deploys"
	write(r,
		operation{id: "plan-job", route: "POST " + jobPath + "/plan", summary: "Show what deploying a spec would do",
			description: "Changes nothing. Returns the fields that differ, " +
				"which instances would be replaced in which " +
				"order, and whether the cluster has capacity now.",
			perm: sandbox(ofJob), maxBody: maxSpecBody}, jobs.planJob)
	write(r, operation{id: "read-checksum", route: "POST " + jobPath + "/checksum",
		summary: "Read an artifact's checksum from a private store",
		description: "Changes nothing. Reads a checksum file with the logins and buckets of the job's team. " +
			"The job need not exist.",
		perm: deployer(ofJob)}, jobs.readChecksum)
	write(r, operation{id: "start-deploy", route: "POST " + jobPath + "/deploys", summary: "Deploy a spec",
		description: "Returns immediately: 201 with the deploy if one began; 200 if none was needed, " +
			"because the spec equals the current one (`changed` is false) or only the number of instances " +
			"differs; 409 if another deploy is in progress and `replace` is false. The problem has that deploy " +
			"in `deploy`.\n\n" +
			"`outcome` says whether the change has worked: while it is `in_progress`, read its `url` with `wait`. " +
			"The deploy of a paused service waits until the job is resumed, and then starts " +
			"all instances at once. A request that is repeated with its idempotency key returns the same " +
			"deploy in its current state.",
		perm: deployer(ofJob), maxBody: maxDeployBody, extraStatuses: []int{http.StatusCreated}},
		deploys.startDeploy)
	read(r, operation{id: "list-deploys", route: "GET " + jobPath + "/deploys",
		summary:     "List a job's deploys, newest first",
		description: "On the last page, `older` is the URL of the deploys that have moved to history.",
		perm:        reader(ofJob)}, deploys.listDeploys)
	read(r, operation{id: "get-deploy", route: "GET " + deployPath,
		summary: "Get a deploy with its spec, or wait for its end",
		description: "With `wait` and If-None-Match, the response comes as soon as anything has changed. " +
			"With `wait` alone, it comes when the deploy has ended, when it has failed and is paused " +
			"(`rollout.failed`), or when the time is up. If no deploy is in progress, the number `current` " +
			"stands for the job's current deploy.",
		perm: reader(ofJob), extraStatuses: []int{http.StatusNotModified},
		headers: headerDocs{etag: "Tag of the deploy's progress, for If-None-Match"}}, deploys.getDeploy)
	read(r, operation{id: "get-outcome", route: "GET " + jobPath + "/outcomes/{outcome}",
		summary: "Get the outcome of a change, or wait for it",
		description: "The response to a deploy, a rollback, a bounce or a scale has this path in `outcome.url`, " +
			"also if it has changed nothing. With `wait`, the response comes when the state is no longer " +
			"`in_progress`, or when the time is up.",
		perm: reader(ofJob)}, deploys.getOutcome)
	read(r, operation{id: "follow-deploy", route: "GET " + deployPath + "/events",
		summary: "Stream a deploy's progress, as server-sent events",
		description: "The data of each event is a `Deploy` without its spec. There are at most 5 events a " +
			"second; the last one is called `end`. If the connection breaks, open it again.",
		perm: reader(ofJob), content: serverSentEvents}, deploys.followDeploy)
	steer := func(name, summary string, action core.Steer) {
		write(r, operation{id: name + "-deploy", route: "POST " + deployPath + "/" + name, summary: summary,
			perm: deployer(ofJob), maxBody: maxNotesBody, optionalBody: true}, deploys.steer(action))
	}
	steer("pause", "Pause a deploy", core.SteerPause)
	write(r, operation{id: "resume-deploy", route: "POST " + deployPath + "/resume", summary: "Resume a paused deploy",
		description: "With `unchecked`, it also continues a deploy, bounce or rollback that waits for another system.",
		perm:        deployer(ofJob), maxBody: maxNotesBody, optionalBody: true}, deploys.resume)
	steer("cancel", "Cancel a deploy and return its instances to the earlier spec", core.SteerCancel)
	steer("pulse", "Confirm that a deploy with `update.pulse` may continue", core.SteerPulse)
	write(r, operation{id: "promote-deploy", route: "POST " + deployPath + "/promote",
		summary: "Promote a canary deploy to its next step, or to all instances",
		perm:    deployer(ofJob), maxBody: maxNotesBody, optionalBody: true}, deploys.promote)
	write(r, operation{id: "roll-back", route: "POST " + jobPath + "/rollback",
		summary: "Roll back to the spec of an earlier deploy",
		description: "Without `to`, undoes the deploy in progress, if there is one, or continues a rollback that has " +
			"failed. After a completed rollback, it changes nothing: for an hour the status is 200, with a warning, " +
			"and later 409. During a rollback, it returns that one. Checks the images and " +
			"artifacts first: if one is gone, or is refused where a scheduler has succeeded before, nothing " +
			"changes and the status is 409. `unchecked` skips that check. Other failures of the check get a warning.",
		perm: deployer(ofJob), maxBody: maxNotesBody, optionalBody: true,
		extraStatuses: []int{http.StatusCreated}}, deploys.rollBack)
	write(r, operation{id: "redeploy-job", route: "POST " + jobPath + "/redeploy",
		summary: "Deploy the stored spec, with the tags of its images resolved again",
		description: "The job keeps its scale. Signatures are verified as in any deploy. If no tag has moved, " +
			"no deploy starts.",
		perm: deployer(ofJob), maxBody: maxNotesBody, optionalBody: true,
		extraStatuses: []int{http.StatusCreated}}, deploys.redeploy)
	write(r, operation{id: "bounce-job", route: "POST " + jobPath + "/bounce",
		summary:     "Replace all tasks of a service with the same spec",
		description: "New tasks start before old ones stop, where the job allows that.",
		perm:        deployer(ofJob), maxBody: maxNotesBody, optionalBody: true,
		extraStatuses: []int{http.StatusCreated}}, deploys.bounce)

	write(r, operation{id: "start-deploy-group", route: "POST " + groupsPath,
		summary: "Deploy several jobs in order; if one fails, roll all back",
		description: fmt.Sprintf("At most %d jobs. If one fails, the earlier ones are rolled back, in reverse order.",
			api.MaxGroup),
		perm: deployer(ofBody), maxBody: maxGroupBody, extraStatuses: []int{http.StatusCreated}},
		groups.startGroup)
	write(r, operation{id: "plan-deploy-group", route: "POST " + groupsPath + "/plan",
		summary: "Show what deploying several jobs together would do",
		description: "Changes nothing. A workflow may need other jobs of the group that do not exist yet. " +
			"`replace` and the notes have no effect.",
		perm: viewer(ofBody), maxBody: maxGroupBody}, groups.planGroup)
	read(r, operation{id: "list-deploy-groups", route: "GET " + groupsPath, summary: "List deploy groups, newest first",
		perm: reader(ofAnyTeam)}, groups.listGroups)
	handle(r, operation{id: "get-deploy-group", route: "GET " + groupsPath + "/{group}",
		summary: "Get a deploy group, or wait for its end",
		perm:    reader(ofGroup)}, groups.getGroup)
	write(r, operation{id: "cancel-deploy-group", route: "POST " + groupsPath + "/{group}/cancel",
		summary: "Cancel a deploy group and roll it back",
		perm:    deployer(ofGroup), maxBody: maxNotesBody, optionalBody: true}, groups.cancelGroup)
}

func (r routes) endpoints() {
	const path = "/v1/endpoints"
	d := newDiscoverer(r.handlerDeps)
	formatHeaders := headerDocs{etag: "Changes with the response, for If-None-Match"}
	r.tag = "endpoints"
	files := endpointFileHandlers{r.handlerDeps, endpointfiles.New(r.Scheduler, d.directory)}
	// Its body contains a key. A standby refuses it, so that the executor finds the leader.
	r.handleRaw(operation{id: "follow-endpoint-files", route: "POST " + api.EndpointFilesPath, perm: anyone,
		unlimited: true, local: true}, files.serve)
	read(r, operation{id: "list-endpoints", route: "GET " + path, summary: "List the instances that serve, by job",
		description: "A service must match at least one `job` and every `label`. See docs/users/routing.md " +
			"for routers and monitoring.",
		servedBy: feedOfRouters,
		perm:     reader(ofAnyTeam)}, d.list)
	read(r, operation{id: "watch-endpoints", route: "GET " + path + "/watch",
		summary: "Stream services with their running instances, as server-sent events",
		description: "The data of each event is an object: `services` that are new or have changed, " +
			"with all their running instances, and `gone` jobs. The first event has all services, and `whole`. " +
			"Instances without `ready_at` do not serve.",
		servedBy: feedOfRouters,
		perm:     reader(ofAnyTeam), content: serverSentEvents}, d.watch)
	read(r, operation{id: "get-prometheus-targets", route: "GET " + path + "/prometheus",
		summary:     "List running instances as targets for Prometheus",
		description: "The format of `http_sd_configs`. Without `port`, lists the services that have `metrics`.",
		servedBy:    feedOfRouters,
		perm:        reader(ofAnyTeam), extraStatuses: []int{http.StatusNotModified}, content: prometheusTargets,
		headers: formatHeaders}, d.formatHandler("prometheus", discovery.Prometheus))
	read(r, operation{id: "get-traefik-services", route: "GET " + path + "/traefik",
		summary:     "List the instances that serve as services for Traefik",
		description: "The format of Traefik's HTTP provider: a service for each port, such as `web_prod_shop_http`.",
		servedBy:    feedOfRouters,
		perm:        reader(ofAnyTeam), extraStatuses: []int{http.StatusNotModified}, content: traefikServices,
		headers: formatHeaders}, d.formatHandler("traefik", discovery.Traefik))
}

func (r routes) runs() {
	const path = jobPath + "/runs"
	runs := runHandlers{r.handlerDeps}
	r.tag = "runs"
	write(r, operation{id: "start-runs", route: "POST " + path, summary: "Start runs of a batch or cron job",
		description: fmt.Sprintf("Starts at most %d runs in one call, all or none.", api.MaxRunsPerCall),
		perm:        deployer(ofJob), maxBody: maxRunsBody}, runs.startRuns)
	read(r, operation{id: "list-runs", route: "GET " + path, summary: "List a job's runs, newest first",
		description: "On the last page, `older` is the URL of the runs that have moved to history.",
		perm:        reader(ofJob)}, runs.listRuns)
	read(r, operation{id: "get-run", route: "GET " + path + "/{run}", summary: "Get a run", perm: reader(ofJob)},
		runs.getRun)
	handle(r, operation{id: "cancel-run", route: "DELETE " + path + "/{run}", summary: "Cancel a run",
		perm: deployer(ofJob)}, runs.cancelRun)

	const groupsPath = jobPath + "/run-groups"
	groups := runGroupHandlers{r.handlerDeps}
	read(r, operation{id: "list-run-groups", route: "GET " + groupsPath,
		summary: "List the groups of a job's runs, newest first",
		description: "Has the newest 1,000 of the groups that are kept. With `group`, it has only that one, with " +
			"its first failures. A group that is no longer kept is counted from its runs in history.",
		perm: reader(ofJob)}, groups.list)
	read(r, operation{id: "follow-run-group", route: "GET " + groupsPath + "/events",
		summary: "Stream the progress of a group of runs, as server-sent events",
		description: "The data of each event is a `RunGroup`, with the runs that have ended since the event " +
			"before. The first events list all that have ended, and the last one, when no run is unfinished, is " +
			"called `end`. Its counts are the group's result, also if `live_only` says that some runs were not listed.",
		perm: reader(ofJob), content: serverSentEvents}, groups.follow)
	write(r, operation{id: "rerun-group", route: "POST " + groupsPath + "/rerun",
		summary: "Repeat the runs of a group that failed or were cancelled",
		description: "Each is repeated once, also if several callers ask at the same time. More than 5,000 " +
			"reruns start in several parts.",
		perm: deployer(ofJob), maxBody: maxNotesBody}, runs.rerunGroup)
	write(r, operation{id: "cancel-runs", route: "POST " + groupsPath + "/cancel",
		summary: "Cancel all unfinished runs of a group",
		perm:    deployer(ofJob), maxBody: maxNotesBody}, groups.cancel)
}

func (r routes) tasks() {
	files, tasks := r.files(), taskHandlers{r.handlerDeps}
	r.tag = "tasks"
	read(r, operation{id: "list-job-tasks", route: "GET " + jobPath + "/tasks", summary: "List a job's tasks",
		description: "Without `ended` or `state`, it lists only live tasks.",
		perm:        reader(ofJob)}, tasks.listJobTasks)
	read(r, operation{id: "summarize-job-tasks", route: "GET " + jobPath + "/task-summary",
		summary: "Get the tasks that show a job's condition, and count the others",
		perm:    reader(ofJob)}, tasks.summarizeTasks)
	read(r, operation{id: "list-tasks", route: "GET /v1/tasks", summary: "List the tasks of all jobs",
		description: "Without `ended` or `state`, it lists only live tasks.",
		perm:        reader(ofAnyTeam)}, tasks.listTasks)
	read(r, operation{id: "get-task", route: "GET " + taskPath, summary: "Get a task with its timeline",
		perm: reader(ofPastTask), servedBy: leaderIf(isTaskPending)}, tasks.getTask)
	handle(r, operation{id: "kill-task", route: "DELETE " + taskPath, summary: "Kill a task",
		description: "A service starts another task in its place; a run is retried by its policy.",
		perm:        operator(ofTask)}, tasks.killTask)
	r.exec()
	handle(r, operation{id: "read-log", route: "GET " + taskPath + "/log",
		summary: "Read a task's output line by line, or follow it",
		description: "Returns everything that log rotation has kept. With `follow`, it waits for a pending " +
			"task. If the connection breaks, resume with `after`. If the cluster archives logs, this also " +
			"works after the task's agent is gone.",
		perm: viewer(ofPastTask), extraStatuses: []int{http.StatusConflict, http.StatusBadGateway},
		content: linesOf[api.LogLine]()}, files.readLog)
	handle(r, operation{id: "list-files", route: "GET " + taskPath + "/files",
		summary: "List a directory of a task's sandbox",
		description: "The files of an ended task can be read for as long as its agent keeps them. Paths are " +
			"relative to the sandbox, and cannot leave it. While a task's artifacts are mounted as an overlay, only " +
			"its executor sees them: if that cannot be reached, the status is 502, and `source=agent` lists the " +
			"other files.",
		perm: sandbox(ofPastTask), extraStatuses: []int{http.StatusConflict, http.StatusBadGateway}},
		files.listFiles)
	handle(r, operation{id: "read-file", route: "GET " + taskPath + "/files/content",
		summary: "Read a file of a task's sandbox, or follow it",
		description: "The headers `X-Perigee-Offset` and `X-Perigee-Size` have the position of the response " +
			"and the length of the file. With `follow`, it waits for a pending task, and continues across " +
			"rotations. If the connection breaks, pass your position as `offset`, and the last 256 bytes that " +
			"you read as `after`.",
		perm: sandbox(ofPastTask), extraStatuses: []int{http.StatusConflict, http.StatusBadGateway},
		content: octets},
		files.readFile)
	handle(r, operation{id: "download-file", route: "GET " + taskPath + "/files/download",
		summary: "Download a file of a task's sandbox",
		perm:    sandbox(ofPastTask), extraStatuses: []int{http.StatusConflict, http.StatusBadGateway},
		content: octets},
		files.downloadFile)
	r.outputs()
}

func (r routes) workflows() {
	const runsPath, poolsPath = jobPath + "/workflow-runs", "/v1/pools"
	workflows, pools := workflowHandlers{r.handlerDeps}, poolHandlers{r.handlerDeps}
	r.tag = "workflows"
	read(r, operation{id: "list-workflow-runs", route: "GET " + runsPath,
		summary:     "List the runs of a workflow with their tasks, newest first",
		description: "The runs that are only in history follow those of the live state.", perm: reader(ofJob),
		extraStatuses: []int{http.StatusConflict}}, workflows.listWorkflowRuns)
	read(r, operation{id: "get-workflow-run", route: "GET " + runsPath + "/{run}",
		summary: "Get a run of a workflow with its tasks", perm: reader(ofJob)}, workflows.getWorkflowRun)
	read(r, operation{id: "list-task-items", route: "GET " + runsPath + "/{run}/tasks/{task}/items",
		summary: "List the items of a mapped task, failures first",
		description: "The order changes while the task runs. A task that a rerun has kept as a whole has its items " +
			"in the earlier run.", perm: reader(ofJob)}, workflows.listItems)
	read(r, operation{id: "list-gaps", route: "GET " + jobPath + "/gaps",
		summary:     "List the intervals of a workflow that have neither a successful nor an unfinished run",
		description: "The intervals of a pause are listed once the workflow is resumed.", perm: reader(ofJob),
		extraStatuses: []int{http.StatusConflict}}, workflows.listGaps)
	write(r, operation{id: "succeed-task", route: "POST " + runsPath + "/{run}/tasks/{task}/succeed",
		summary: "Mark a task as succeeded",
		description: "If the run has ended, a new one continues from there. If it has a rerun already, " +
			"the mark applies to that. With `plan`, only returns the refusal or the warnings.",
		perm: deployer(ofJob), maxBody: maxNotesBody, optionalBody: true}, workflows.succeed)
	write(r, operation{id: "rerun", route: "POST " + jobPath + "/rerun",
		summary: "Rerun the unsuccessful tasks of a workflow's runs",
		description: "New runs cover the same intervals, with the newest definition. " +
			"Tasks and items that have succeeded do not run again, unless they are downstream of a task that does. " +
			"With `plan`, only lists what would run.",
		perm: deployer(ofJob), maxBody: maxRunsBody}, workflows.rerun)
	write(r, operation{id: "backfill", route: "POST " + jobPath + "/backfill",
		summary:     "Start runs of a workflow for the intervals in a time range that have no successful run",
		description: "With `plan`, only lists the intervals.",
		perm:        deployer(ofJob)}, workflows.backfill)
	read(r,
		operation{id: "list-pools", route: "GET " + poolsPath,
			summary: "List the pools, which limit how many workflow tasks use a resource concurrently",
			perm:    reader(ofAnyTeam)}, pools.listPools)
	write(r, operation{id: "set-pool", route: "PUT " + poolsPath + "/{team}/{name}",
		summary: "Create a pool, or change its size", perm: deployer(ofSecret)}, pools.setPool)
	handle(r, operation{id: "remove-pool", route: "DELETE " + poolsPath + "/{team}/{name}",
		summary: "Remove a pool that no workflow uses", perm: deployer(ofSecret)}, pools.removePool)
}

const volumePath = "/v1/volumes/{volume}"

func (r routes) volumes() {
	s := volumeHandlers{r.handlerDeps}
	r.tag = "volumes"
	read(r, operation{id: "list-volumes", route: "GET /v1/volumes",
		summary: "List persistent volumes, including those of removed jobs", perm: reader(ofAnyTeam)}, s.listVolumes)
	read(r, operation{id: "get-volume", route: "GET " + volumePath,
		summary: "Get a persistent volume", perm: reader(ofVolume)}, s.getVolume)
	handle(r, operation{id: "abandon-volume", route: "POST " + volumePath + "/abandon",
		summary: "Give up the volumes of an instance, so that it starts with empty ones",
		perm:    operator(ofVolume)}, s.abandonVolume)
	handle(r, operation{id: "reattach-volume", route: "POST " + volumePath + "/reattach",
		summary: "Give an abandoned volume back to its instance, or choose among candidates",
		perm:    operator(ofVolume)}, s.reattachVolume)
	handle(r, operation{id: "accept-volume", route: "POST " + volumePath + "/accept",
		summary: "Let the job's spec start on a volume that an unknown deploy has opened",
		perm:    operator(ofVolume)}, s.acceptVolume)
	handle(r, operation{id: "remove-volume", route: "DELETE " + volumePath,
		summary: "Destroy a persistent volume with its data", perm: operator(ofVolume)}, s.removeVolume)
	handle(r, operation{id: "forget-volume", route: "POST " + volumePath + "/forget",
		summary: "Forget a volume whose machine is gone for good", perm: operator(ofVolume)}, s.forgetVolume)
}

func (r routes) outputs() {
	const path = taskPath + "/outputs"
	files := r.files()
	handle(r, operation{id: "list-outputs", route: "GET " + path, summary: "List the files that a task has uploaded",
		description: "It also lists the files that could not be uploaded. See docs/users/outputs.md.",
		perm:        viewer(ofPastTask), extraStatuses: []int{http.StatusConflict, http.StatusBadGateway}},
		files.listOutputs)
	handle(r, operation{id: "read-output", route: "GET " + path + "/content",
		summary:       "Download a file that a task has uploaded",
		description:   "Supports range requests.",
		perm:          viewer(ofPastTask),
		extraStatuses: []int{http.StatusPartialContent, http.StatusConflict, http.StatusBadGateway}, content: octets},
		files.readOutput)
}

func (r routes) exec() {
	const path = taskPath + "/exec"
	exec := newExec(r.peers)
	write(r, operation{id: "exec-task", route: "POST " + path,
		summary: "Request a permit to run a command inside a running task",
		description: "Records the command in the audit log, and returns a permit for `GET " + path +
			"`, which runs it. In production stages, this needs the role `operator` and a reason.",
		perm: execPermission(ofTask), maxBody: maxNotesBody}, exec.execTask)
	handle(r, operation{id: "attach-exec", route: "GET " + path,
		summary: "Run a command inside of a running task, over a WebSocket",
		description: "Connect to any scheduler, with the token that requested the permit. Text messages are " +
			"JSON objects.\n\n" +
			"- Send `{\"permit\": \"…\"}` first, which starts the command.\n" +
			"- Send input as binary messages, and `{\"end\": true}` after the last one. `{\"size\": " +
			"{\"columns\": 80, \"rows\": 24}}` resizes the terminal.\n" +
			"- You receive `{\"started\": true}`, and then output as binary messages. Their first byte is 1 " +
			"for stdout or a terminal, and 2 for stderr. `{}` is a keepalive.\n" +
			"- The last message is `{\"status\": 0}`, with 128 plus the signal's number if a signal ended the " +
			"command, or `{\"problem\": {…}}` if there is no exit status.\n\n" +
			"The command is killed if you close the connection, or if your token expires or is revoked.",
		perm: execPermission(ofTask), extraStatuses: []int{http.StatusUpgradeRequired}, content: webSocket},
		exec.attachExec)
	// A header proves that the caller has the task's key.
	r.handleRaw(operation{id: "accept-executor", route: "GET " + execstream.Path, perm: anyone, unlimited: true,
		servedBy: thisScheduler}, exec.acceptExecutor)
	r.handleRaw(operation{id: "invite-executor", route: "POST " + invitationsPath, perm: otherSchedulers, local: true,
		servedBy: thisScheduler}, exec.receiveInvitation)
	r.tag = "volumes"
	write(r, operation{id: "exec-volume", route: "POST " + volumePath + "/exec",
		summary:     "Start a task on a volume, and request a permit to run one command in it",
		description: "Like `POST " + path + "`. The volume's instance waits until the command has ended.",
		perm:        execPermission(ofVolume), maxBody: maxNotesBody}, exec.execVolume)
	handle(r, operation{id: "attach-volume-exec", route: "GET " + volumePath + "/exec",
		summary:     "Run a command on a volume, over a WebSocket",
		description: "Like `GET " + path + "`, but it first waits for the task to start.",
		perm:        execPermission(ofVolume), extraStatuses: []int{http.StatusUpgradeRequired}, content: webSocket},
		exec.attachVolumeExec)
}

func (r routes) files() fileHandlers { return fileHandlers{r.handlerDeps, tasklog.NewClient(r.Agents)} }

func (r routes) repositories() {
	const path = "/v1/repositories"
	repositories := repositoryHandlers{r.handlerDeps}
	r.tag = "repositories"
	read(r,
		operation{id: "list-repositories", route: "GET " + path,
			summary: "List the Git repositories whose jobs are deployed", perm: reader(ofAnyTeam),
			servedBy: leaderFirst}, repositories.list)
	read(r,
		operation{id: "get-repository", route: "GET " + path + "/{repository}",
			summary: "Get a Git repository with its jobs", perm: reader(ofAnyTeam), servedBy: leaderFirst},
		repositories.get)
	handle(r, operation{id: "check-repository", route: "POST " + path + "/{repository}/check",
		summary:     "Deploy the newest commit of a Git repository now",
		description: "Returns when the check is over. The deploys that it has begun continue.",
		perm:        deployer(ofAnyTeam)}, repositories.check)
	// The repository's server defines the body and its signature.
	r.handleRaw(operation{id: "push-repository", route: "POST " + path + "/{repository}/push", perm: anyone},
		repositories.push)
}
