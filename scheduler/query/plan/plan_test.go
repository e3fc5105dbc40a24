package plan

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

var update = flag.Bool("update", false, "write the transcripts as they are now")

// TestPlans plays the scripts in testdata. Lines that start with ">" are commands, and a plan is followed
// by its contents. Comments start with "#".
//
//	> agent a1 cpus=4 mem=8192 [used=2] [offers=1.5] [ports=3] [inactive] [barred=N] [rack=r1]
//	> dedicate AGENT PATTERN              by its host name
//	> reserve AGENT ROLE                  all of it, for a further role
//	> job {spec} [deploy=N] [defaults=N] [instances=N] [paused] [removing] [state=failed]
//	> tasks FIRST-LAST AGENT [deploy=N] [ports=N] [stopping]     running ones of the job
//	> rollout N [keeping]                   a deploy is in progress, or keeps its old set
//	> production STAGE...
//	> quota RESOURCE LIMIT USED
//	> budget TEAM CPUS RESERVED           the team's quota for production, set after the observation
//	> before N AGENT                      deploy N is in progress, and its update.before runs there
//	> hold REASON                         no new deploys
//	> waiting JOB N [{spec}]                tasks of it have no place
//	> beside JOB AGENT [{spec}]              another job has a task there
//	> keeps AGENT JOB PATTERN ATTRIBUTE     the tasks of a job there keep others away
//	> ran MIB                             a run of the job, unlike all others, used that much memory
//	> volume INSTANCE AGENT [orphaned]      named data, of 1 GiB, with 1.01 CPUs
//	> opened INSTANCE DEPLOY              the instance has no task, and that deploy last opened its volumes
//	> plan {spec}
func TestPlans(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			t.Parallel()
			text, err := os.ReadFile(file)
			require.NoError(t, err)
			var out strings.Builder
			w := newWorld(t)
			for line := range strings.Lines(string(text)) {
				switch command, ok := strings.CutPrefix(strings.TrimSpace(line), "> "); {
				case ok:
					out.WriteString("> " + command + "\n")
					w.do(command, &out)
				case strings.HasPrefix(line, "#"), strings.TrimSpace(line) == "":
					out.WriteString(line)
				}
			}
			if *update {
				require.NoError(t, os.WriteFile(file, []byte(out.String()), 0o644))
				return
			}
			require.Equal(t, string(text), out.String(), "run with -update, and look at the difference")
		})
	}
}

// world has the inputs of a plan.
type world struct {
	testing.TB
	observed core.Observed
	job      *record.Job
	deploys  map[uint32]*record.Deploy
	rollout  *record.Rollout
	tasks    []*record.Task
	others   []*record.Job
	waiting  map[string]*record.Deploy // of other jobs
	quotas   []*record.Quota
	ran      []*record.Estimate
	volumes  []*record.Volume
	opened   []*record.Instance
}

func newWorld(t testing.TB) *world {
	return &world{TB: t, deploys: map[uint32]*record.Deploy{}, waiting: map[string]*record.Deploy{},
		observed: core.Observed{Subscribed: true, Pending: map[string][]api.PendingReason{},
			Overhead: placement.Amounts{CPUs: 10, Memory: 32_000}}}
}

func (w *world) Job(key string) *record.Job {
	if w.job == nil || w.job.Key != key {
		return nil
	}
	return w.job
}
func (w *world) Deploy(job string, number uint32) *record.Deploy {
	if d := w.waiting[job]; d != nil {
		return d
	}
	return w.deploys[number]
}
func (w *world) Jobs(_ string, yield func(*record.Job) bool) {
	for _, j := range w.others {
		if !yield(j) {
			return
		}
	}
}

func (w *world) JobVolumes(_ string, yield func(*record.Volume) bool) {
	slices.Values(w.volumes)(yield)
}

func (w *world) Estimates(_ string, yield func(*record.Estimate) bool) {
	for _, e := range w.ran {
		if !yield(e) {
			return
		}
	}
}

func (w *world) Instances(_ string, yield func(*record.Instance) bool) {
	slices.Values(w.opened)(yield)
}

func (w *world) Quotas(yield func(*record.Quota) bool) { slices.Values(w.quotas)(yield) }

func (w *world) Rollout(string) *record.Rollout { return w.rollout }
func (w *world) JobTasks(job, _ string, yield func(*record.Task) bool) {
	for _, t := range w.tasks {
		if t.Job == job && !yield(t) {
			return
		}
	}
}

func (w *world) do(command string, out *strings.Builder) {
	verb, rest, _ := strings.Cut(command, " ")
	switch verb {
	case "agent":
		w.agent(strings.Fields(rest))
	case "dedicate":
		id, pattern, _ := strings.Cut(rest, " ")
		a := w.agentNamed(id)
		a.Dedications = append(a.Dedications, &record.Dedication{Selector: a.Host, Jobs: []string{pattern}})
	case "reserve":
		id, role, _ := strings.Cut(rest, " ")
		a := w.agentNamed(id)
		a.OtherRole = role
		a.Roles = []placement.RoleStatus{{}, {RoleSize: placement.RoleSize{Role: role, Total: a.Total}, Used: a.Used}}
	case "job":
		w.put(rest)
	case "tasks":
		w.start(strings.Fields(rest))
	case "rollout":
		number, keeping, _ := strings.Cut(rest, " ")
		w.rollout = &record.Rollout{Job: w.job.Key, Deploy: uint32(w.number(number))}
		if keeping == "" {
			w.deploys[w.rollout.Deploy].State = record.DeployState_DEPLOY_STATE_IN_PROGRESS
		} else {
			w.rollout.Phase = record.RolloutPhase_ROLLOUT_PHASE_KEEPING
			w.rollout.Back = w.rollout.Deploy - 1
		}
	case "production":
		w.observed.Production = strings.Fields(rest)
	case "quota":
		words := strings.Fields(rest)
		w.observed.Quotas = append(w.observed.Quotas, placement.Quota{Role: "perigee", Resource: words[0],
			Limit: w.thousandths(words[1]), Used: w.thousandths(words[2])})
	case "budget":
		words := strings.Fields(rest)
		w.quotas = []*record.Quota{{Team: words[0], Production: &record.Allowance{Cpus: new(w.thousandths(words[1]))}}}
		b := placement.NewBudget("")
		b.Reserved.CPUs = w.thousandths(words[2])
		w.observed.Production = []string{"prod"}
		w.observed.Budgets = map[core.BudgetKey]placement.Budget{{Team: words[0], Production: true}: *b}
	case "before":
		number, agent, _ := strings.Cut(rest, " ")
		w.do("rollout "+number, out)
		w.rollout.Phase = record.RolloutPhase_ROLLOUT_PHASE_BEFORE
		w.deploys[w.rollout.Deploy].Before = &record.BeforeRun{Run: "r"}
		w.tasks = append(w.tasks, &record.Task{Job: api.PartKey(w.job.Key, api.BeforeTask), Run: "r", Agent: agent,
			State: record.TaskState_TASK_STATE_RUNNING})
	case "waiting":
		words := strings.SplitN(rest, " ", 3)
		w.observed.Pending[words[0]] = []api.PendingReason{{Tasks: w.number(words[1])}}
		if len(words) == 3 {
			canonical, err := w.spec(words[2]).Canonical()
			require.NoError(w, err)
			w.waiting[words[0]] = &record.Deploy{Job: words[0], Spec: canonical}
			w.others = append(w.others, &record.Job{Key: words[0]})
		}
	case "unplaceable":
		refused := []api.Refusal{{Filter: "constraints", Agents: 3}}
		w.observed.Pending[rest] = []api.PendingReason{
			{Tasks: 1, Agents: 3, Refused: refused},
			{Tasks: 1, Agents: 3, Refused: []api.Refusal{{Filter: "cpus", Agents: 3}}, Nearest: "host-a1"},
		}
	case "beside":
		words := strings.SplitN(rest, " ", 3)
		job, a := words[0], w.agentNamed(words[1])
		if len(words) == 3 {
			canonical, err := w.spec(words[2]).Canonical()
			require.NoError(w, err)
			w.waiting[job] = &record.Deploy{Job: job, Spec: canonical}
		}
		w.others = append(w.others, &record.Job{Key: job})
		w.tasks = append(w.tasks, &record.Task{
			Job: job, Agent: a.ID, Host: a.Host, State: record.TaskState_TASK_STATE_RUNNING,
		})
	case "keeps":
		words := strings.Fields(rest)
		a := w.agentNamed(words[0])
		a.Claims = append(a.Claims, placement.Claim{Job: words[1], Others: words[2], Attribute: words[3]})
	case "volume":
		words := strings.Fields(rest)
		a := w.agentNamed(words[1])
		w.volumes = append(w.volumes, &record.Volume{Job: w.job.Key, Instance: uint32(w.number(words[0])), Name: "data",
			Agent: a.ID, Host: a.Host, Size: 1024_000, Cpus: 1010, Orphaned: strings.Join(words[2:], "")})
	case "opened":
		instance, deploy, _ := strings.Cut(rest, " ")
		w.opened = append(w.opened, &record.Instance{Number: uint32(w.number(instance)), Volumes: uint32(w.number(deploy))})
	case "disconnect":
		w.observed.Subscribed, w.observed.Agents = false, nil
	case "ran":
		w.ran = append(w.ran, &record.Estimate{Job: w.job.Key, Memory: []uint32{uint32(w.number(rest))}})
	case "plan":
		write(out, Of(func() error { return nil }, w, &w.observed, w.spec(rest), nil))
	default:
		w.Fatalf("no such command: %s", command)
	}
}

func (w *world) agent(words []string) {
	a := placement.Status{ID: words[0], Host: "host-" + words[0], Active: true}
	for _, word := range words[1:] {
		name, value, _ := strings.Cut(word, "=")
		switch name {
		case "cpus":
			a.Total.CPUs = w.thousandths(value)
		case "mem":
			a.Total.Memory = w.thousandths(value)
			a.Total.Disk = w.thousandths("100000")
		case "gpus":
			a.Total.GPUs = w.thousandths(value)
		case "used":
			a.Used.CPUs = w.thousandths(value)
		case "offers":
			a.Holds, a.Offered, a.Ports = true, a.Total, 10
			a.Offered.CPUs = w.thousandths(value)
		case "ports":
			a.Ports = w.number(value)
		case "barred":
			a.Barred = placement.Barred(w.number(value))
		case "preemptible":
			a.Preemptible, w.observed.Production = true, []string{"prod"}
		case "inactive":
			a.Active = false
		default:
			a.Attributes = append(a.Attributes, placement.Attribute{Name: name, Value: value})
		}
	}
	w.observed.Agents = append(w.observed.Agents, a)
}

func (w *world) agentNamed(id string) *placement.Status {
	i := slices.IndexFunc(w.observed.Agents, func(a placement.Status) bool { return a.ID == id })
	return &w.observed.Agents[i]
}

func (w *world) put(text string) {
	text, flags := cut(text)
	spec := w.spec(text)
	canonical, err := spec.Canonical()
	require.NoError(w, err)
	d := &record.Deploy{Job: spec.Job, Number: 1, Spec: canonical, State: record.DeployState_DEPLOY_STATE_SUCCEEDED,
		Defaults: uint32(api.CurrentDefaults)}
	w.job = &record.Job{Key: spec.Job, Instances: 1}
	if spec.Instances != nil {
		w.job.Instances = uint32(*spec.Instances)
	}
	for _, flag := range flags {
		switch name, value, _ := strings.Cut(flag, "="); name {
		case "deploy":
			d.Number = uint32(w.number(value))
		case "instances":
			w.job.Instances = uint32(w.number(value))
		case "defaults":
			d.Defaults = uint32(w.number(value))
		case "paused":
			w.job.Paused = true
		case "removing":
			w.job.Removing = true
		case "state":
			d.State = record.DeployState_DEPLOY_STATE_FAILED
		default:
			w.Fatalf("no such flag: %s", flag)
		}
	}
	w.job.Deploy = d.Number
	w.deploys[d.Number] = d
}

func (w *world) start(words []string) {
	first, last, _ := strings.Cut(words[0], "-")
	if last == "" {
		last = first
	}
	deploy, stopAt, ready := w.job.Deploy, int64(0), false
	var ports []uint32
	for _, word := range words[2:] {
		switch name, value, _ := strings.Cut(word, "="); name {
		case "deploy":
			deploy = uint32(w.number(value))
		case "ports":
			ports = make([]uint32, w.number(value))
		case "ready":
			ready = true
		case "stopping":
			stopAt = 1
		default:
			w.Fatalf("no such flag: %s", word)
		}
	}
	spec, err := api.ParseSpec(w.deploys[deploy].Spec)
	require.NoError(w, err)
	a := w.agentNamed(words[1])
	for n := w.number(first); n <= w.number(last); n++ {
		t := &record.Task{Id: fmt.Sprintf("t-%d", len(w.tasks)), Job: w.job.Key, Deploy: deploy, Instance: uint32(n),
			StopAt: stopAt, Ports: ports, Ready: ready,
			State: record.TaskState_TASK_STATE_RUNNING, Agent: a.ID, Host: a.Host, PlacedOn: map[string]string{}}
		for _, at := range a.Attributes {
			t.PlacedOn[at.Name] = at.Value
		}
		w.tasks = append(w.tasks, t)
		a.Tasks++
		a.Used.CPUs += int64(spec.Resources.CPUs*1000) + w.observed.Overhead.CPUs
		a.Used.Memory += int64(spec.Resources.Memory.Mebi()*1000) + w.observed.Overhead.Memory
	}
}

// spec parses JSON, and adds the fields that every spec needs.
func (w *world) spec(text string) *api.Spec {
	w.Helper()
	fields := map[string]any{"command": "./serve", "resources": map[string]any{"cpus": 1, "memory": "100MiB"}}
	require.NoError(w, json.Unmarshal([]byte(text), &fields), text)
	full, err := json.Marshal(fields)
	require.NoError(w, err)
	spec, err := api.DecodeSpec(full)
	require.NoError(w, err, text)
	return spec
}

// cut separates JSON from the words after it.
func cut(text string) (string, []string) {
	i := strings.LastIndex(text, "}") + 1
	return text[:i], strings.Fields(text[i:])
}

func (w *world) number(s string) int {
	n, err := strconv.Atoi(s)
	require.NoError(w, err)
	return n
}

func (w *world) thousandths(s string) int64 {
	f, err := strconv.ParseFloat(s, 64)
	require.NoError(w, err)
	return int64(f * 1000)
}

func write(out *strings.Builder, p api.Plan) {
	line := func(format string, args ...any) { fmt.Fprintf(out, "  "+format+"\n", args...) }
	line("%s %s from %d, starts %d, stops %d", p.Action, p.Job, p.From, p.Starts, p.Stops)
	for _, c := range p.Changes {
		a, _ := json.Marshal(c.Old)
		b, _ := json.Marshal(c.New)
		what := "change"
		if c.Default {
			what = "default"
		}
		line("%s %s: %s -> %s, restart %t", what, c.Field, a, b, c.Restart)
	}
	if m := p.Memory; m != nil {
		line("memory by %v: %d known, from %s to %s; %s for others", m.By, m.Known, m.Least, m.Most, m.First)
	}
	for _, b := range p.Restarts {
		text := fmt.Sprintf("restart %v", b.Instances)
		if b.Step != "" {
			text += " in step " + b.Step
		}
		if b.Bake != "" {
			text += ", bake " + b.Bake
		}
		if b.Manual {
			text += ", manual"
		}
		line("%s", text)
	}
	if len(p.Fit.StopFirst) > 0 {
		line("stop first %v", p.Fit.StopFirst)
	}
	line("fits %t: needs %d, room %d, agents %d: %s", p.Fit.Fits, p.Fit.Needs, p.Fit.Room, p.Fit.Agents, p.Fit.Summary)
	for _, r := range p.Fit.Refused {
		line("refused by %s on %d: %s", r.Filter, r.Agents, r.Detail)
	}
	for _, line := range p.Volumes {
		fmt.Fprintf(out, "  %s\n", line)
	}
	for _, warning := range p.Warnings {
		line("warning: %s", warning)
	}
}
