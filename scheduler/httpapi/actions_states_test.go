package httpapi_test

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/scheduler/core"
)

const (
	actionsJob  = "web/prod/a"
	actionsPath = "/v1/jobs/" + actionsJob
	manualStep  = `"command":"./new","update":{"strategy":"canary",` +
		`"steps":[{"name":"look","instances":1,"manual":true}]}`
	chain = `{"kind":"workflow","tasks":{"a":{` + work + `},"b":{"needs":["a"],` + work + `}}}`
)

// actionObject is an object in some state, with the request for each action that it may have.
type actionObject struct {
	path     string
	task     string            // of the workflow's run at path
	requests map[string]string // "METHOD PATH BODY"
}

func jobObject() actionObject {
	return actionObject{path: actionsPath, requests: map[string]string{
		"pause-job":          "POST " + actionsPath + "/pause",
		"resume-job":         "POST " + actionsPath + "/resume",
		"remove-job":         "DELETE " + actionsPath,
		"scale-job":          "PUT " + actionsPath + `/instances {"instances":3}`,
		"bounce-job":         "POST " + actionsPath + "/bounce",
		"roll-back":          "POST " + actionsPath + `/rollback {"replace":true}`,
		"heed-health":        "DELETE " + actionsPath + "/skip-health",
		"resume-autoscaling": "POST " + actionsPath + "/autoscale",
		"start-runs":         "POST " + actionsPath + `/runs {"runs":[{}]}`,
	}}
}

func deployObject(number, latest int) actionObject {
	o := actionObject{path: fmt.Sprint(actionsPath, "/deploys/", number), requests: map[string]string{}}
	for _, verb := range []string{"pause", "resume", "promote", "cancel"} {
		o.requests[verb+"-deploy"] = "POST " + o.path + "/" + verb
	}
	if number == latest {
		o.requests["roll-back"] = "POST " + actionsPath + "/rollback"
	}
	return o
}

func endedDeployObject(number, latest int) actionObject {
	o := deployObject(number, latest)
	o.requests[api.ActionRollBackTo] = fmt.Sprintf(`POST %s/rollback {"to":%d,"replace":true}`, actionsPath, number)
	return o
}

func runObject(id string) actionObject {
	return actionObject{path: actionsPath + "/runs/" + id, requests: map[string]string{
		"cancel-run": "DELETE " + actionsPath + "/runs/" + id,
		"start-runs": fmt.Sprintf(`POST %s/runs {"runs":[{"rerun_of":%q}]}`, actionsPath, id),
	}}
}

func runGroupObject() actionObject {
	return actionObject{path: actionsPath + "/run-groups?group=g", requests: map[string]string{
		"cancel-runs": "POST " + actionsPath + `/run-groups/cancel {"group":"g"}`,
		"rerun-group": "POST " + actionsPath + `/run-groups/rerun {"group":"g"}`,
	}}
}

// workflowObject returns a workflow's run, or its task if that is not "".
func workflowObject(id, task string) actionObject {
	o := actionObject{path: actionsPath + "/workflow-runs/" + id, task: task, requests: map[string]string{
		"cancel-run": "DELETE " + actionsPath + "/runs/" + id,
		"rerun":      fmt.Sprintf(`POST %s/rerun {"runs":[%q]}`, actionsPath, id),
	}}
	if task != "" {
		o.requests = map[string]string{
			"succeed-task": "POST " + o.path + "/tasks/" + task + "/succeed",
			"rerun":        fmt.Sprintf(`POST %s/rerun {"runs":[%q],"from":[%q]}`, actionsPath, id, task),
		}
	}
	return o
}

func taskObject(id string) actionObject {
	return actionObject{path: "/v1/tasks/" + id, requests: map[string]string{"kill-task": "DELETE /v1/tasks/" + id}}
}

func agentObject() actionObject {
	const host = ` {"agents":["host-1"]`
	return actionObject{path: "/v1/agents/host-1", requests: map[string]string{
		"freeze-agents":       "POST /v1/agents/freeze" + host + "}",
		"drain-agents":        "POST /v1/agents/drain" + host + `,"deadline":"1h"}`,
		"decommission-agents": "POST /v1/agents/decommission" + host + "}",
		"activate-agents":     "POST /v1/agents/activate" + host + "}",
		"dedicate-agents":     "POST /v1/agents/dedicate" + host + `,"jobs":["web/*/*"]}`,
		"undedicate-agents":   "POST /v1/agents/undedicate" + host + "}",
	}}
}

func volumeObject(id string) actionObject {
	const confirm = "?confirm=" + actionsJob
	o := actionObject{path: "/v1/volumes/" + id}
	o.requests = map[string]string{"remove-volume": "DELETE " + o.path + confirm}
	for _, verb := range []string{"abandon", "reattach", "accept", "forget"} {
		o.requests[verb+"-volume"] = "POST " + o.path + "/" + verb + confirm
	}
	return o
}

func webhookObject(id string) actionObject {
	path := "/v1/webhooks/" + id
	return actionObject{path: path, requests: map[string]string{
		"enable-webhook":         "POST " + path + "/enable",
		"disable-webhook":        "POST " + path + "/disable",
		"rotate-webhook-secret":  "POST " + path + "/rotate-secret",
		"redeliver-dead-letters": "POST " + path + "/dead-letters/redeliver",
		"drop-dead-letters":      "DELETE " + path + "/dead-letters",
		"remove-webhook":         "DELETE " + path,
	}}
}

// send makes a request in the form of actionObject.requests.
func (w *world) send(request string, headers ...string) response {
	method, rest, _ := strings.Cut(request, " ")
	path, body, _ := strings.Cut(rest, " ")
	return w.do(method, path, body, headers...)
}

// perform makes the request of an action, and requires that it succeeds.
func (w *world) perform(o actionObject, action string) actionObject {
	a := w.send(o.requests[action], w.token("admin", "*"))
	require.Less(w, a.status, 300, a.body)
	return o
}

// deployTwice deploys a service, and then a change of it.
func (w *world) deployTwice(change string) {
	w.deploy(actionsJob, site(""))
	w.awaitDeployEnd(actionsJob, 1, api.DeploySucceeded)
	w.deploy(actionsJob, site(change))
}

func (w *world) startRun(run api.NewRun) string {
	started, err := w.StartRuns(ctx, actionsJob, []api.NewRun{run}, client.WriteOptions{})
	require.NoError(w, err)
	return started.Runs[0]
}

// runChain starts a run of a workflow, and ends its first tasks with these statuses.
func (w *world) runChain(statuses ...int) string {
	w.put(actionsJob, chain)
	id := w.startRun(api.NewRun{})
	for i, status := range statuses {
		w.end(w.awaitRunning(actionsJob+"--"+"ab"[i:i+1], 1)[0].ID, status)
	}
	return id
}

func (w *world) repairChain() string {
	id := w.runChain(0, 1)
	w.perform(workflowObject(id, ""), "rerun")
	w.end(w.awaitRunning(actionsJob+"--b", 1)[0].ID, 0)
	return id
}

// failRun lets a run in the group g fail, and then its reruns end with these statuses.
func (w *world) failRun(reruns ...int) string {
	w.put(actionsJob, batch)
	id := ""
	for _, status := range append([]int{1}, reruns...) {
		next := w.startRun(api.NewRun{Group: "g", Retries: new(0), RerunOf: id})
		w.awaitRunning(actionsJob, 1)
		w.end(w.taskOf(actionsJob, next), status)
		id = cmp.Or(id, next)
	}
	return id
}

var actionStates = map[string]func(w *world) actionObject{
	"service":           func(w *world) actionObject { w.put(actionsJob, site("")); return jobObject() },
	"deploying service": func(w *world) actionObject { w.deployTwice(`"command":"./slow"`); return jobObject() },
	"paused service": func(w *world) actionObject {
		w.put(actionsJob, site(""))
		return w.perform(jobObject(), "pause-job")
	},
	"service after a rollback": func(w *world) actionObject {
		w.deployTwice(`"command":"./broken"`)
		w.awaitDeployEnd(actionsJob, 2, api.DeployRolledBack)
		return jobObject()
	},
	"service during holds": func(w *world) actionObject {
		w.deployTwice(`"command":"./new"`)
		w.awaitDeployEnd(actionsJob, 2, api.DeploySucceeded)
		w.execute(core.Request{Op: core.StopWork{Kinds: []api.Work{api.WorkBounces, api.WorkDeploys}}})
		return jobObject()
	},
	"batch job": func(w *world) actionObject { w.put(actionsJob, batch); return jobObject() },
	"busy cron": func(w *world) actionObject {
		w.put(actionsJob, strings.Replace(cronjob, `"cron":"0`, `"overlap":"forbid","cron":"0`, 1))
		return w.perform(jobObject(), "start-runs")
	},
	"busy scheduled workflow": func(w *world) actionObject {
		w.put(actionsJob, `{"schedule":{"cron":"0 3 * * *"},`+chain[1:])
		return w.perform(jobObject(), "start-runs")
	},

	"rolling deploy": func(w *world) actionObject { w.deployTwice(`"command":"./slow"`); return deployObject(2, 2) },
	"paused deploy": func(w *world) actionObject {
		w.deployTwice(`"command":"./slow"`)
		return w.perform(deployObject(2, 2), "pause-deploy")
	},
	"canary": func(w *world) actionObject {
		w.deployTwice(manualStep)
		w.awaitPhase(actionsJob, 2, api.PhasePromotion)
		return deployObject(2, 2)
	},
	"failed deploy": func(w *world) actionObject {
		w.deployTwice(`"command":"./broken","update":{"on_failure":"stop"}`)
		w.awaitDeployEnd(actionsJob, 2, api.DeployFailed)
		return endedDeployObject(2, 2)
	},
	"rolled back deploy": func(w *world) actionObject {
		w.deployTwice(`"command":"./broken"`)
		w.awaitDeployEnd(actionsJob, 2, api.DeployRolledBack)
		return endedDeployObject(2, 2)
	},
	"earlier deploy": func(w *world) actionObject {
		w.deployTwice(`"command":"./slow"`)
		return endedDeployObject(1, 2)
	},
	"current deploy": func(w *world) actionObject {
		w.deployTwice(`"command":"./new"`)
		w.awaitDeployEnd(actionsJob, 2, api.DeploySucceeded)
		return endedDeployObject(2, 2)
	},
	"deploy group": func(w *world) actionObject { return w.deployGroupObject() },
	"cancelled deploy group": func(w *world) actionObject {
		return w.perform(w.deployGroupObject(), "cancel-deploy-group")
	},

	"active run": func(w *world) actionObject {
		w.put(actionsJob, batch)
		return runObject(w.startRun(api.NewRun{}))
	},
	"failed run":            func(w *world) actionObject { return runObject(w.failRun()) },
	"run that failed twice": func(w *world) actionObject { return runObject(w.failRun(1)) },
	"repaired run":          func(w *world) actionObject { return runObject(w.failRun(1, 0)) },
	"run of a paused job": func(w *world) actionObject {
		id := w.failRun()
		w.perform(jobObject(), "pause-job")
		return runObject(id)
	},
	"failed group":      func(w *world) actionObject { w.failRun(); return runGroupObject() },
	"repeating group":   func(w *world) actionObject { w.failRun(); return w.perform(runGroupObject(), "rerun-group") },
	"repaired group":    func(w *world) actionObject { w.failRun(0); return runGroupObject() },
	"active workflow":   func(w *world) actionObject { return workflowObject(w.runChain(0), "") },
	"failed workflow":   func(w *world) actionObject { return workflowObject(w.runChain(0, 1), "") },
	"finished workflow": func(w *world) actionObject { return workflowObject(w.runChain(0, 0), "") },
	"repaired workflow": func(w *world) actionObject { return workflowObject(w.repairChain(), "") },

	"running step":                func(w *world) actionObject { return workflowObject(w.runChain(0), "b") },
	"succeeded step, active run":  func(w *world) actionObject { return workflowObject(w.runChain(0), "a") },
	"succeeded step, failed run":  func(w *world) actionObject { return workflowObject(w.runChain(0, 1), "a") },
	"failed step":                 func(w *world) actionObject { return workflowObject(w.runChain(0, 1), "b") },
	"step after a failure":        func(w *world) actionObject { return workflowObject(w.runChain(1), "b") },
	"failed step of repaired run": func(w *world) actionObject { return workflowObject(w.repairChain(), "b") },
	"teardown that has yet to run": func(w *world) actionObject {
		w.put(actionsJob, strings.Replace(chain, "needs", "undoes", 1))
		return workflowObject(w.startRun(api.NewRun{}), "b")
	},

	"instance": func(w *world) actionObject {
		w.put(actionsJob, site(`"instances":1`))
		o := taskObject(w.awaitRunning(actionsJob, 1)[0].ID)
		o.requests["restart-instance"] = "POST " + actionsPath + "/instances/0/restart"
		return o
	},
	"ended task": func(w *world) actionObject { return taskObject(w.taskOf(actionsJob, w.failRun())) },

	"agent":         func(*world) actionObject { return agentObject() },
	"frozen agent":  func(w *world) actionObject { return w.perform(agentObject(), "freeze-agents") },
	"drained agent": func(w *world) actionObject { return w.perform(agentObject(), "drain-agents") },
	"dedicated agent": func(w *world) actionObject {
		w.dedicate("host-1", "ml/*/*")
		return agentObject()
	},
	"agent with a dedicated attribute": func(w *world) actionObject {
		w.addAgents(agentWith("2"))
		w.dedicate("rack=r1", "ml/*/*")
		return agentObject()
	},
	"agent with a stuck drain": func(w *world) actionObject {
		w.put(actionsJob, site(""))
		w.awaitDeployEnd(actionsJob, 1, api.DeploySucceeded)
		w.execute(core.Request{Actor: "ann", Op: core.HoldAgents{Hosts: []string{"host-1"}, Drain: true}})
		return agentObject()
	},
	"orphaned volume": func(w *world) actionObject { return volumeObject(w.listVolumes(actionsJob)[0]) },
	"abandoned volume": func(w *world) actionObject {
		return w.perform(volumeObject(w.listVolumes(actionsJob)[0]), "abandon-volume")
	},
	"volume in removal": func(w *world) actionObject {
		return w.perform(volumeObject(w.listVolumes(actionsJob)[0]), "remove-volume")
	},
	"needed volume": func(w *world) actionObject {
		id := w.listVolumes(actionsJob)[0]
		w.put(actionsJob, site(`"instances":1,"volumes":[{"name":"data","path":"data","size":"1GiB"}]`))
		return volumeObject(id)
	},
	"webhook": func(w *world) actionObject { return webhookObject(w.webhook("web", "")) },
	"disabled webhook": func(w *world) actionObject {
		return w.perform(webhookObject(w.webhook("web", "")), "disable-webhook")
	},
}

func (w *world) deployGroupObject() actionObject {
	g, err := w.StartGroup(ctx, release(specOf(actionsJob, site(`"command":"./slow"`))), client.WriteOptions{})
	require.NoError(w, err)
	path := "/v1/deploy-groups/" + g.ID
	return actionObject{path: path, requests: map[string]string{"cancel-deploy-group": "POST " + path + "/cancel"}}
}
