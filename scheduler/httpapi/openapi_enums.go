package httpapi

import (
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/godoc"
)

// fieldValues lists the possible values of fields whose types do not define them.
var fieldValues = map[string][]godoc.Value{
	"Job.State":               jobStateValues,
	"Job.Status":              jobStatusValues,
	"Task.State":              taskStateValues,
	"Moment.State":            taskStateValues,
	"InstanceProgress.State":  taskStateValues,
	"Run.State":               runStateValues,
	"LastRerun.State":         runStateValues,
	"Webhook.State":           webhookStateValues,
	"WebhookDeliveries.State": webhookStateValues,
	"WebhookDeliveries.Reading": {
		{Text: "log", Meaning: "the journal"}, {Text: "history", Meaning: "the history"},
	},
	"Token.State":       {{Text: api.TokenActive}, {Text: api.TokenExpired}, {Text: api.TokenRevoked}},
	"Token.Role":        roleValues,
	"TokenRequest.Role": roleValues,
	"CallerGrant.Role":  roleValues,
	"Scheduler.Role":    {{Text: api.RoleLeader}, {Text: api.RoleStandby}},
	"HistoryState.Kind": {{Text: "sqlite"}, {Text: "postgresql"}},
	"HTTPCheck.Scheme":  {{Text: "http"}, {Text: "https"}},
	"Event.SpecVersion": {{Text: "1.0"}},
	"Event.ContentType": {{Text: "application/json"}},
}

var jobStateValues = []godoc.Value{
	{Text: "running", Meaning: "everything that should run does"},
	{Text: "deploying", Meaning: "a deploy is in progress"},
	{Text: "waiting", Meaning: "tasks wait for placement, or have not started yet"},
	{Text: "paused", Meaning: "somebody paused it"},
	{Text: "removing", Meaning: "its tasks are being stopped, and then it is gone"},
	{Text: "idle", Meaning: "nothing has to run now"},
}

var jobStatusValues = slices.Concat(jobStateValues, []godoc.Value{
	{Text: "failing", Meaning: "instances of a service are crash-looping, or fail their checks"},
	{Text: "succeeded", Meaning: "idle, and its last run succeeded"},
	{Text: "failed", Meaning: "nothing runs, and the failure of a run or deploy is unresolved"},
	{Text: "cancelled", Meaning: "idle, and its last run was cancelled"},
	{Text: "missed", Meaning: "idle, and a scheduled run was not started"},
})

var taskStateValues = []godoc.Value{
	{Text: "pending", Meaning: "waits for placement, or before another attempt"},
	{Text: "launching", Meaning: "is placed, and is being handed to Mesos"},
	{Text: "staging", Meaning: "Mesos starts its executor"},
	{Text: "starting", Meaning: "its executor fetches files and runs the setup commands"},
	{Text: "running", Meaning: "its main process runs"},
	{Text: "killing", Meaning: "is being stopped"},
	{Text: "unreachable", Meaning: "its agent does not respond, and may come back"},
	{Text: "finished", Meaning: "ended with exit code 0"},
	{Text: "failed", Meaning: "ended otherwise, by itself"},
	{Text: "killed", Meaning: "was stopped on purpose"},
	{Text: "lost", Meaning: "ended because of the cluster, such as a lost agent"},
}

var runStateValues = []godoc.Value{
	{Text: "waiting", Meaning: "waits for an earlier run to end"},
	{Text: "active", Meaning: "has a task that runs or waits for placement"},
	{Text: "succeeded", Meaning: "ended with exit code 0"},
	{Text: "failed", Meaning: "failed more often than `retries` allows"},
	{Text: "cancelled", Meaning: "was cancelled"},
	{Text: "skipped", Meaning: "was not started, because an earlier run was in progress"},
	{Text: "missed", Meaning: "was due in an outage or a workflow's pause, and was not caught up on"},
}

var roleValues = []godoc.Value{
	{Text: "viewer", Meaning: "reads, including files of tasks"},
	{Text: "deployer", Meaning: "deploys, runs, scales, pauses and restarts jobs as well"},
	{Text: "operator", Meaning: "kills tasks and reads the audit log as well; for all teams, steers schedulers"},
	{Text: "admin", Meaning: "creates and revokes tokens as well; for all teams, may do everything"},
}

var webhookStateValues = []godoc.Value{
	{Text: api.WebhookActive, Meaning: "events are delivered as they come"},
	{Text: api.WebhookFailing, Meaning: "the last delivery failed, and will be retried"},
	{Text: api.WebhookDisabled, Meaning: "nothing is delivered"},
}
