package httpapi_test

import (
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
)

// shownObject has the fields of all objects that the tests of actions read.
type shownObject struct {
	Name    string
	Actions api.Actions
	Hold    *struct {
		State, Deadline string
		DrainedAt       string `json:"drained_at"`
	}
	Items []shownObject
	Tasks json.RawMessage
}

// show returns an object, which is zero if the caller may not read it.
func (w *world) show(o actionObject, header string) (shown shownObject) {
	a := w.do("GET", o.path, "", header)
	if a.status != http.StatusOK {
		return shown
	}
	require.NoError(w, json.Unmarshal([]byte(a.body), &shown))
	if o.task != "" {
		var tasks []shownObject
		require.NoError(w, json.Unmarshal(shown.Tasks, &tasks))
		return tasks[slices.IndexFunc(tasks, func(t shownObject) bool { return t.Name == o.task })]
	}
	if len(shown.Items) > 0 {
		return shown.Items[0]
	}
	return shown
}

// acts makes a request, and reports whether it succeeds and does something.
func (w *world) acts(o actionObject, action, header string) (bool, response) {
	before := w.show(o, header).Hold
	a := w.send(o.requests[action], header)
	if a.status >= 300 {
		return false, a
	}
	isHold := strings.HasSuffix(action, "-agents") && !strings.HasSuffix(action, "dedicate-agents")
	if isHold { // their responses always report a change
		after := w.show(o, header).Hold
		isSameState := before != nil && after != nil && before.State == after.State
		return before != after && !(isSameState && (before.DrainedAt != "" || before.Deadline == after.Deadline)), a
	}
	return !strings.Contains(a.body, `"changed":false`) && !strings.Contains(a.body, `"runs":[]`), a
}

// beginWithRoles starts a world with access control, whose client is an admin.
func beginWithRoles(t *testing.T, change ...func(*world)) *world {
	w := begin(t, append(change, withAccess(httpapi.ReadsOpen))...)
	admin := w.token("admin", "*")
	w.Client, w.header = w.clientWith(admin), admin
	return w
}

func TestActions_AreTheRequestsThatAct(t *testing.T) {
	roles := [][2]string{{"viewer", "*"}, {"admin", "data"}, {"deployer", "web"}, {"operator", "web"}, {"operator", "*"}}
	for name, prepare := range actionStates {
		t.Run(name, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				w := beginWithRoles(t)
				o := prepare(w)
				for _, action := range slices.Sorted(maps.Keys(o.requests)) {
					for _, role := range roles {
						header := w.token(role[0], role[1])
						isListed := w.show(o, header).Actions.Has(action)
						acts, a := w.acts(o, action, header)
						require.Equal(t, acts, isListed, "%s as %v: %s", action, role, a.body)
						if acts {
							w.stop()
							w = beginWithRoles(t)
							o = prepare(w)
						}
					}
				}
			})
		})
	}
}

func TestActions_OfListsAndHistoryEqualThoseOfTheRun(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t, withHistory)
		repaired := w.failRun(1, 0)
		failed := w.failRun()
		w.awaitHistory()
		rows := read[api.Page[api.Run]](w, actionsPath+"/runs").Items
		require.Len(t, rows, 4)
		for _, row := range rows {
			for _, path := range []string{actionsPath + "/runs/", "/v1/history/runs/" + actionsJob + "/"} {
				run := read[api.Run](w, path+row.ID)
				require.Equal(t, row.Actions, run.Actions)
				require.Equal(t, row.Rerun, run.Rerun)
			}
		}
		require.Equal(t, failed, rows[0].ID)
		require.Equal(t, api.Actions{"start-runs"}, rows[0].Actions)
		require.Equal(t, repaired, rows[3].ID)
		require.Equal(t, &api.LastRerun{ID: rows[1].ID, State: "succeeded"}, rows[3].Rerun)
		require.NotContains(t, w.do("GET", "/v1/history/events", "").body, `"actions"`)
	})
}

func TestActions_RepairedWorkflowRunNamesItsRerun(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := beginWithRoles(t)
		repaired := w.repairChain()
		failed := w.runChain(1)
		rows := read[api.Page[api.WorkflowRun]](w, actionsPath+"/workflow-runs").Items
		require.Equal(t, failed, rows[0].ID)
		require.Equal(t, api.Actions{"rerun"}, rows[0].Actions)
		require.Empty(t, rows[2].Actions)
		want := &api.LastRerun{ID: rows[1].ID, State: "succeeded"}
		require.Equal(t, want, rows[2].Rerun)
		require.Equal(t, want, read[api.WorkflowRun](w, actionsPath+"/workflow-runs/"+repaired).Rerun)

		step := read[api.WorkflowRun](w, actionsPath+"/workflow-runs/"+failed).Tasks[0]
		require.Equal(t, api.Actions{"rerun"}, read[api.Run](w, "/v1/jobs/"+step.Job+"/runs/"+step.Run).Actions)
	})
}

func TestActions_OfTheCallerFollowTheRoutes(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t, withAccess(httpapi.ReadsTeam))
		requests := map[string]string{
			"list-jobs": "GET /v1/jobs", "list-webhooks": "GET /v1/webhooks", "list-tokens": "GET /v1/tokens",
			"list-refusals": "GET /v1/audit/refusals", "hold-work": "POST /v1/holds {}",
			"drain-agents": "POST /v1/agents/drain {}", "set-quota": "PUT /v1/quotas/web {}",
			"set-pool": "PUT /v1/pools/web/p {}",
		}
		for _, role := range []string{"viewer", "deployer", "operator", "admin"} {
			for _, team := range []string{"web", "*"} {
				header := w.token(role, team)
				actions := read[api.Caller](w, "/v1/whoami", header).Actions
				for action, request := range requests {
					isPermitted := w.send(request, header).status != http.StatusForbidden
					require.Equal(t, isPermitted, actions.Has(action), "%s as %s of %s", action, role, team)
				}
				require.NotContains(t, actions, "resume-work", "nothing is held")
			}
		}
	})
}

func TestMark_PlanReturnsTheRefusalAndChangesNothing(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		w.put(actionsJob, `{"kind":"workflow","tasks":{"create":{`+work+`},"load":{"needs":["create"],`+work+`},`+
			`"check":{"needs":["load"],`+work+`},"drop":{"undoes":["create"],`+work+`}}}`)
		run := w.startRun(api.NewRun{})
		end := func(task string, status int) { w.end(w.awaitRunning(actionsJob+"--"+task, 1)[0].ID, status) }
		mark := "POST " + actionsPath + "/workflow-runs/" + run + "/tasks/load/succeed "
		end("create", 0)
		require.Contains(t, w.send(mark+`{"plan":true,"values":{"x":"1"}}`).body, "no task takes the value x")
		end("load", 1)
		end("drop", 0)
		for _, body := range []string{`{"plan":true}`, `{}`} {
			require.Contains(t, w.send(mark+body).body, "without the resources of create, which drop has removed")
		}
		require.Equal(t, http.StatusOK, w.send(mark+`{"plan":true,"after_cleanup":"repeat"}`).status)
		require.Len(t, read[api.Page[api.Run]](w, actionsPath+"/runs").Items, 1)
	})
}

// Skipping its teardowns is the only way to end a removal that waits for them.
func TestActions_CancelAWorkflowThatIsBeingRemoved(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const job = "etl/prod/daily"
		w := begin(t)
		w.put(job, `{"kind":"workflow","tasks":{"create":{`+work+`},"drop":{"undoes":["create"],`+work+`}}}`)
		started, err := w.StartRuns(ctx, job, []api.NewRun{{}}, client.WriteOptions{})
		require.NoError(t, err)
		w.end(w.awaitRunning(job+"--create", 1)[0].ID, 0)
		w.awaitRunning(job+"--drop", 1)
		_, err = w.RemoveJob(ctx, job, client.WriteOptions{})
		require.NoError(t, err)
		run, err := w.WorkflowRun(ctx, job, started.Runs[0])
		require.NoError(t, err)
		require.Equal(t, api.Actions{"cancel-run"}, run.Actions)
		_, err = w.CancelRunSkippingTeardowns(ctx, job, run.ID, client.WriteOptions{})
		require.NoError(t, err)
	})
}
