package daemon_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/internal/testsupport/gittest"
)

// object is a request body, or a part of one.
type object = map[string]any

const (
	heavyFlow = "/v1/jobs/heavy/prod/flow"
	heavyWork = "/v1/jobs/heavy/prod/work"

	maxTasks = 1000 // of a workflow
	fanItems = 1000 // as many as may get 60 KiB of defaults each
)

// expensiveRequest is a request of BenchmarkIsolation. prepare starts a cluster, creates what the request needs, and
// returns the function that sends it.
type expensiveRequest struct {
	name    string
	prepare func(t *tenant) func() []byte
}

var expensiveRequests = []expensiveRequest{
	{"plan-workflow", func(t *tenant) func() []byte {
		t.startWith(heavyFlow, chain("v1", maxTasks))
		return t.request("POST", heavyFlow+"/plan", chain("v2", maxTasks))
	}},
	{"deploy-workflow", func(t *tenant) func() []byte {
		t.start()
		return t.request("PUT", heavyFlow, chain("v1", maxTasks))
	}},
	{"rollback-workflow", func(t *tenant) func() []byte {
		t.startWith(heavyFlow, chain("v1", maxTasks))
		t.call("PUT", heavyFlow, chain("v2", maxTasks))
		return t.request("POST", heavyFlow+"/rollback", object{"to": 1})
	}},
	{"deploy-group", func(t *tenant) func() []byte { // as many tasks as fit into the 320 KiB of a group
		t.start()
		var specs []object
		for i, tasks := range []int{maxTasks, maxTasks, maxTasks, 900} {
			specs = append(specs, chain("v1", tasks))
			specs[i]["job"] = fmt.Sprint("heavy/prod/flow", i)
		}
		return t.request("POST", "/v1/deploy-groups", object{"specs": specs})
	}},
	{"deploy-service", func(t *tenant) func() []byte {
		t.start()
		return t.request("PUT", heavyWork, program(object{"kind": "service", "instances": 10_000}))
	}},
	{"remove-service", func(t *tenant) func() []byte {
		t.startWith(heavyWork, program(object{"kind": "service", "instances": 10_000}))
		return t.request("DELETE", heavyWork, nil)
	}},
	{"waiting-one-size", func(t *tenant) func() []byte { return t.queueSizes(1) }},
	{"waiting-many-sizes", func(t *tenant) func() []byte { return t.queueSizes(waitingRuns) }},
	{"runs-with-defaults", func(t *tenant) func() []byte {
		t.startWith(heavyWork, withDefaults(31))
		return t.request("POST", heavyWork+"/runs", runsOf(object{}))
	}},
	{"runs-with-parameters", func(t *tenant) func() []byte { // nearly the 8 MiB of a body
		t.startWith(heavyWork, withDefaults(1))
		runs := make([]object, api.MaxRunsPerCall)
		for i := range runs {
			runs[i] = object{"parameters": object{"p0": fmt.Sprintf("%01500d", i)}}
		}
		return t.request("POST", heavyWork+"/runs", object{"runs": runs})
	}},
	{"runs-of-chain", func(t *tenant) func() []byte {
		t.startWith(heavyFlow, chain("v1", maxTasks))
		return t.request("POST", heavyFlow+"/runs", runsOf(object{}))
	}},
	{"read-workflow-runs", func(t *tenant) func() []byte {
		t.startWith(heavyFlow, chain("v1", maxTasks))
		t.call("POST", heavyFlow+"/runs", runsOf(object{}))
		return t.request("GET", heavyFlow+"/workflow-runs?limit=1000", nil)
	}},
	{"remove-workflow", func(t *tenant) func() []byte {
		t.startWith(heavyFlow, chain("v1", maxTasks))
		t.call("POST", heavyFlow+"/runs", runsOf(object{}))
		return t.request("DELETE", heavyFlow, nil)
	}},
	{"fan-out", func(t *tenant) func() []byte { return t.markFirst(t.startFanOut(), "items", numbers(fanItems)) }},
	{"cancel-fan-out", func(t *tenant) func() []byte {
		run := t.startFanOut()
		t.markFirst(run, "items", numbers(fanItems))()
		t.quiesce()
		return t.request("DELETE", heavyFlow+"/runs/"+run, nil)
	}},
	{"cancel-runs", func(t *tenant) func() []byte {
		t.startWith(heavyWork, program(object{"kind": "batch"}))
		for range 10 {
			t.call("POST", heavyWork+"/runs", runsOf(object{"group": "build"}))
		}
		return t.request("POST", heavyWork+"/run-groups/cancel", object{"group": "build"})
	}},
	{"mark", func(t *tenant) func() []byte {
		t.startWith(heavyFlow, fan(maxTasks-1, program(object{"needs": []string{"first"}})))
		run := t.call("POST", heavyFlow+"/runs", object{"runs": []object{{}}})[0]
		return t.markFirst(run, "skip", slices.Repeat([]string{"t1"}, 9000))
	}},
	{"backfill", func(t *tenant) func() []byte { // the fifth in a row
		spec := chain("v1", maxTasks)
		spec["schedule"] = object{"cron": "* * * * *"}
		t.startWith(heavyFlow, spec)
		part := func(n int) object {
			const length = api.MaxItems * time.Minute
			from := time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC).Add(time.Duration(n) * length)
			return object{"from": from, "to": from.Add(length), "limit": api.MaxItems}
		}
		for n := range 4 {
			t.call("POST", heavyFlow+"/backfill", part(n))
		}
		return t.request("POST", heavyFlow+"/backfill", part(4))
	}},
	{"rerun", func(t *tenant) func() []byte { // the most runs, with as many tasks as one request may repeat
		t.startWith(heavyFlow, chain("v1", 50))
		runs := t.call("POST", heavyFlow+"/runs", runsOf(object{"group": "build"}))
		t.call("POST", heavyFlow+"/run-groups/cancel", object{"group": "build"})
		return t.request("POST", heavyFlow+"/rerun", object{"runs": runs})
	}},
	{"commit", func(t *tenant) func() []byte { // the most job files
		repo, files := gittest.New(t), map[string]string{}
		repo.Commit("Begin", map[string]string{"jobs/first.yaml": serviceFile("heavy/prod/first", "1")})
		path := filepath.Join(t.TempDir(), "repositories.yaml")
		follow := fmt.Appendf(nil, "heavy: {url: %q, directory: jobs, every: 24h, teams: [heavy]}\n", repo.URL())
		require.NoError(t, os.WriteFile(path, follow, 0o600))
		t.start(func(c *config.Server) { c.Repositories.File = path })
		t.call("POST", "/v1/repositories/heavy/check", nil)
		for i := range 1999 {
			files[fmt.Sprintf("jobs/s%d.yaml", i)] = serviceFile(fmt.Sprint("heavy/prod/s", i), "1")
		}
		repo.Commit("Add services", files)
		check := t.request("POST", "/v1/repositories/heavy/check", nil)
		return func() []byte {
			resp := check()
			var r api.Repository
			require.NoError(t, json.Unmarshal(resp, &r))
			require.Empty(t, r.Problems)
			return resp
		}
	}},
}

// startWith starts the cluster, and deploys a job.
func (t *tenant) startWith(path string, spec object) {
	t.start()
	t.call("PUT", path, spec)
}

// startFanOut starts a run of a workflow with 50 tasks that each run a job with 60 KiB of defaults, for each item that
// the first task writes.
func (t *tenant) startFanOut() (run string) {
	t.startWith(heavyWork, withDefaults(15))
	t.call("PUT", heavyFlow, fan(50, object{"run": "heavy/prod/work", "each": object{"from": "first.items"},
		"parameters": object{"p0": object{"from": "item"}}}))
	return t.call("POST", heavyFlow+"/runs", object{"runs": []object{{}}})[0]
}

// markFirst returns the request that marks the task first of a run as succeeded, with a list as its value.
func (t *tenant) markFirst(run, name string, list any) func() []byte {
	value, err := json.Marshal(list)
	require.NoError(t, err)
	return t.request("POST", heavyFlow+"/workflow-runs/"+run+"/tasks/first/succeed",
		object{"values": object{name: string(value)}})
}

// program returns a job or a task with a command, and with further fields.
func program(fields object) object {
	spec := object{"command": "v1", "resources": object{"cpus": 1, "memory": "64MiB"}}
	maps.Copy(spec, fields)
	return spec
}

// withDefaults returns a batch job with n parameters that have the largest default.
func withDefaults(n int) object {
	parameters := object{}
	for i := range n {
		parameters[fmt.Sprint("p", i)] = object{"default": strings.Repeat("x", 4096)}
	}
	return program(object{"kind": "batch", "parameters": parameters})
}

// chain returns a workflow of n tasks that each need the one before.
func chain(command string, n int) object {
	tasks := object{"t0": program(object{"command": command})}
	for i := range n - 1 {
		tasks[fmt.Sprint("t", i+1)] = program(object{"command": command, "needs": []string{fmt.Sprint("t", i)}})
	}
	return object{"kind": "workflow", "tasks": tasks}
}

// fan returns a workflow with a task first, and n copies of another.
func fan(n int, task object) object {
	tasks := object{"first": program(nil)}
	for i := range n {
		tasks[fmt.Sprint("t", i)] = task
	}
	return object{"kind": "workflow", "tasks": tasks}
}

// runsOf returns a body with the maximum number of copies of a run that one call may start.
func runsOf(run object) object {
	return object{"runs": slices.Repeat([]object{run}, api.MaxRunsPerCall)}
}

func numbers(n int) []int {
	all := make([]int, n)
	for i := range all {
		all[i] = i
	}
	return all
}
