package hunt

import (
	"fmt"
	"strings"

	"github.com/perigee-sched/perigee/api"
)

// Limits that package api documents, but does not export.
const (
	maxTasks         = 1000
	maxParameters    = 100
	maxParameter     = 4096
	maxProcesses     = 32
	maxInstances     = 10_000 // the default of limits.instances
	maxImageSettings = 64 << 10
)

const (
	team       = "a"
	workJob    = team + "/prod/work" // a batch job, which workflows may run or wait for
	secretName = team + "/db"
	poolName   = "db"
)

var image = "r.example/i@sha256:" + strings.Repeat("0", 64)

// spec draws a spec of at most about budget bytes.
func (u *user) spec(kind api.Kind, budget int) api.Spec {
	budget -= 500 // for the fields of fixed size
	var s api.Spec
	if kind == api.KindWorkflow {
		s = u.workflow(budget)
	} else {
		s = u.program(kind, budget)
	}
	s.Kind = kind
	if kind == api.KindCron || kind == api.KindWorkflow && u.chance(50) {
		s.Schedule = u.schedule()
	}
	if kind == api.KindService {
		s.Instances = new(u.size("size: instances", maxInstances))
		s.Update = &api.Update{Strategy: pick(u.dice, api.StrategyRolling, api.StrategyBlueGreen)}
	}
	return s
}

func (u *user) schedule() *api.Schedule {
	s := &api.Schedule{Cron: pick(u.dice, "* * * * *", "* * * * *", "30 2 * * *"),
		Zone:    pick(u.dice, "", "Europe/Berlin"),
		Overlap: pick(u.dice, api.OverlapAllow, api.OverlapQueue, api.OverlapReplace, api.OverlapForbid),
		Missed:  pick(u.dice, api.MissedAll, api.MissedOnce, api.MissedSkip)}
	if s.Overlap == api.OverlapAllow {
		s.MaxRuns = u.size("runs: concurrent runs", 1000)
	}
	if s.Missed == api.MissedAll {
		s.MaxMissed = u.size("runs: missed runs", 1000)
	}
	return s
}

// program draws the process settings of a job or, if kind is "", of a workflow task. Its fields consume budget in
// random order.
func (u *user) program(kind api.Kind, budget int) api.Spec {
	s := api.Spec{Command: fmt.Sprint("v", u.IntN(10)), Resources: api.Resources{CPUs: 1, Memory: 64 * api.MiB}}
	if u.isLarge("images: images") && budget > len(image) {
		s.Image, budget = image, budget-len(image)-10
	}
	fields := map[string]func(){
		"env": func() {
			s.Env = byNumberedName("V", u.texts(listDimension{"program: variables", 1000, 32 << 10, 10}, &budget))
		},
		"labels": func() {
			s.Labels = byNumberedName("l", u.texts(listDimension{"program: labels", 64, 1024, 10}, &budget))
		},
		"setup": func() { s.Setup = u.texts(listDimension{"program: setup commands", 100, 64 << 10, 3}, &budget) },
		"ports": func() {
			for i := range u.texts(listDimension{"program: ports", 100, 1, 6}, &budget) {
				s.Ports = append(s.Ports, fmt.Sprint("p", i))
			}
		},
		"constraints": func() {
			for _, rack := range u.texts(listDimension{"program: constraints", 100, 60, 16}, &budget) {
				s.Constraints = append(s.Constraints, fmt.Sprintf("rack != %q", rack))
			}
		},
		"secrets": func() {
			s.Secrets = map[string]api.Secret{}
			for i := range u.texts(listDimension{"program: secrets", 100, 1, 65}, &budget) {
				s.Secrets[fmt.Sprint("S", i)] = api.Secret{From: "db#f0"}
			}
		},
		"sidecars": func() {
			commands := u.texts(listDimension{"program: sidecars", maxProcesses, 64 << 10, 40 + len(s.Image)}, &budget)
			for i, command := range commands {
				s.Sidecars = append(s.Sidecars, api.Sidecar{Name: fmt.Sprint("s", i), Image: s.Image, Command: command})
			}
		},
		"hooks": func() {
			for i, command := range u.texts(listDimension{"program: hooks", maxProcesses, 64 << 10, 40 + len(s.Image)},
				&budget) {
				s.After = append(s.After, api.Hook{Name: fmt.Sprint("h", i), Image: s.Image, Command: command})
			}
		},
	}
	if kind == api.KindBatch || kind == api.KindCron {
		s.Retries = u.size("program: retries", 1000) - 1
		s.Parameters = u.parameters(&budget)
	}
	names := []string{"env", "labels", "setup", "ports", "constraints", "secrets", "sidecars", "hooks"}
	for _, i := range u.Perm(len(names)) {
		if u.isLarge("program: field " + names[i]) {
			fields[names[i]]()
		}
	}
	return s
}

// parameters draws the parameters p0, p1 and so on. p0 may lack a default, and may allow only some values.
func (u *user) parameters(budget *int) map[string]api.Parameter {
	first := api.Parameter{Default: new("0")}
	if u.chance(60) {
		first.Values = u.texts(listDimension{"parameters: allowed values", 1000, maxParameter, 3}, new(*budget/2))
		if len(first.Values) > 0 {
			first.Default = &first.Values[0]
			*budget -= (len(first.Values) + 1) * (len(first.Values[0]) + 6)
		}
	}
	if u.chance(20) {
		first.Default = nil
	}
	all := map[string]api.Parameter{"p0": first}
	for i, text := range u.texts(listDimension{"parameters: parameters", maxParameters - 1, maxParameter, 22}, budget) {
		all[fmt.Sprint("p", i+1)] = api.Parameter{Default: &text}
	}
	return all
}

// workflow draws a workflow with the task t0, which writes values, and copies of one more task.
func (u *user) workflow(budget int) api.Spec {
	s := api.Spec{Tasks: map[string]*api.WorkflowTask{"t0": {Spec: u.program("", 0)}}}
	if u.chance(70) {
		paramBudget := budget / pick(u.dice, 2, 20)
		budget -= paramBudget
		s.Parameters = u.parameters(&paramBudget)
		budget += paramBudget
	}
	if u.chance(7) {
		s.After = []api.Hook{{Job: workJob, Interval: api.IntervalLatest}}
	}
	n := u.size("size: tasks", maxTasks-1)
	task := u.task(&s, budget/n-120)
	needs := pick(u.dice,
		func(int) []int { return nil },
		func(int) []int { return []int{0} },
		func(int) []int { return []int{0} },
		func(i int) []int { return []int{i - 1} },
		func(i int) []int { return u.Perm(i)[:min(i, max(1, budget/(n*20)))] })
	remaining := budget
	for i := 1; i <= n; i++ {
		t := task
		for _, need := range needs(i) {
			t.Needs = append(t.Needs, fmt.Sprint("t", need))
		}
		if len(t.Needs) == 0 {
			t.When = ""
		}
		if remaining -= len(encode(t)) + len(`"t999":,`); remaining < 0 {
			break
		}
		s.Tasks[fmt.Sprint("t", i)] = &t
	}
	return s
}

// task draws a task of a workflow, without its needs.
func (u *user) task(workflow *api.Spec, budget int) api.WorkflowTask {
	t := api.WorkflowTask{When: pick(u.dice, "", "", "", api.WhenEnded, api.WhenEnded, api.WhenFailed)}
	sources := []api.Input{{Value: "0"}, {From: "t0.text"}, {From: "t0.text"}, {From: "t0.items"}}
	if workflow.Parameters != nil {
		sources = append(sources, api.Input{From: "parameters.p0"})
	}
	if u.isLarge("items: each") {
		t.Each = &api.Each{From: "t0.items"}
		if u.chance(25) && budget > 100 {
			items := u.texts(listDimension{"items: items", api.MaxItems - 1, maxParameter, 3}, &budget)
			t.Each = &api.Each{Items: append(items, "last")}
		}
		t.Limit = pick(u.dice, 0, 0, u.size("items: limit of items", api.MaxItems))
		sources = []api.Input{{From: api.FromItem}, {From: api.FromItem}, pick(u.dice, sources...)}
	}
	if u.chance(15) {
		t.Pool = poolName
	}
	t.Parameters = map[string]api.Input{}
	if u.chance(85) {
		t.Parameters["p0"] = pick(u.dice, sources...)
	}
	if u.chance(60) {
		t.Run = workJob
		return t
	}
	for i := range u.texts(listDimension{"program: parameters of a task", maxParameters - 5, 1, 30}, &budget) {
		t.Parameters[fmt.Sprint("p", i+1)] = pick(u.dice, sources...)
	}
	t.Spec = u.program("", budget)
	return t
}

// imageSettings returns the registry's settings for a job's images, each with one variable whose value is env.
func imageSettings(spec *api.Spec, env string) []byte {
	if !spec.NeedsImages() {
		return nil
	}
	one := api.ImageConfig{Env: map[string]string{"V": env}}
	all := api.ImageConfig{Processes: map[string]*api.ImageConfig{}}
	for _, p := range spec.InImages() {
		if p.Name == api.MainProcess {
			all.Env = one.Env
		} else {
			all.Processes[p.Name] = &one
		}
	}
	return encode(all)
}

// values draws a task's output values: a list of items, a text, and a list of tasks to skip.
func (d *dice) values() map[string]string {
	values, budget := map[string]string{"items": "[0]", "text": "x"}, api.MaxValues-100
	fields := []func(){
		func() {
			values["items"] = string(
				encode(d.texts(listDimension{"items: items", api.MaxItems, maxParameter, 5}, &budget)))
		},
		func() {
			values["text"] = d.text("values: text value", max(1, budget))
			budget -= len(values["text"])
		},
		func() {
			const perName = len(`\"t1\",`)
			n := d.size("values: skipped tasks", max(1, budget/perName))
			values["skip"], budget = "["+strings.Repeat(`"t1",`, n-1)+pick(d, "0", `"t1"`, `"t1"`)+"]", budget-perName*n
		},
	}
	for _, i := range d.Perm(len(fields)) {
		fields[i]()
	}
	return values
}
