package core

import (
	"encoding/json"
	"fmt"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// loadClass parses the spec of a deploy, which was valid when it was deployed.
func (s *state) loadClass(j *job, d *deploy) (*class, error) {
	u, err := parseDeploy(d.rec, j.rec.Workflow)
	if err != nil {
		return nil, err
	}
	return s.newClass(j, d, u), nil
}

// parseDeploy returns the unit of a stored deploy. workflow is that of its job.
func parseDeploy(d *record.Deploy, workflow string) (*admit.Unit, error) {
	spec, err := api.ParseSpec(d.Spec)
	if err != nil {
		return nil, fmt.Errorf("read the spec of %s, deploy %d: %w", d.Job, d.Number, err)
	}
	u := &admit.Unit{Spec: spec, Canonical: d.Spec, Defaults: d.Edition(), Workflow: workflow,
		Lookup: admit.Lookup{Image: d.Image, Signatures: d.Signatures}}
	return u, u.Parse()
}

// newClass returns the class of a deploy of a unit.
func (s *state) newClass(j *job, d *deploy, u *admit.Unit) *class {
	full := *u.Full
	cl := &class{unit: u, job: j, deploy: d, generation: d.rec.TaskGeneration(), spec: &full,
		replaceAfter: s.cfg.ReplaceAfter,
		restart: api.Restart{
			Min: api.DefaultRestartMin, Max: api.DefaultRestartMax, Reset: api.DefaultRestartReset,
		}}
	s.setUser(cl)
	for _, ref := range full.Secrets {
		cl.rollsSecrets = cl.rollsSecrets || RollsOut(&full, ref)
	}
	if full.Restart != nil {
		cl.restart = *full.Restart
	}
	if u := full.Unreachable; u != nil && u.Never {
		cl.replaceAfter = -1
	} else if u != nil && u.ReplaceAfter > 0 {
		cl.replaceAfter = u.ReplaceAfter.Millis()
	}
	if full.NeedsImages() {
		cl.image = u.ImageConfig
	}
	runtime := placement.RuntimeOf(&full, cl.image)
	cl.placing = placement.NewClass(u.Requirements, runtime, d.rec.Number, s.cfg.Overhead, j.siblings)
	cl.placing.Launched, cl.placing.Budget = cl.launchedTasks, s.budgetOf(j)
	cl.setStorage(&s.storage)
	if cl.isStateful() {
		cl.isAway = s.isAway
	}
	cl.placing.Team, cl.placing.Production = j.team, s.isProduction(j)
	cl.placing.RoleObstacle = s.cfg.Roles.Obstacle(j.rec.Key, full.MesosRole)
	cl.placing.StopTime = s.stopTime(&full)
	cl.placing.Wanted = func() int { return int(j.rec.Instances) }
	if j.rec.Workflow != "" {
		cl.placing.Surge = j.beforeSurge
	}
	return cl
}

// stopTime returns how long a task may take to end after its KILL, with its hooks and uploads, in ms.
func (s *state) stopTime(spec *api.Spec) int64 {
	if spec.Stop == nil { // a workflow has no tasks of its own
		return 0
	}
	total := spec.StopTime()
	if len(spec.Outputs) > 0 && s.cfg.Upload != nil {
		total += s.cfg.Upload.Within
	}
	return total.Millis()
}

// tasksGraph returns the task graph of this workflow deploy, building it on first use.
func (cl *class) tasksGraph() *flow.Graph {
	if cl.graph == nil {
		cl.graph = flow.NewGraph(cl.spec)
	}
	return cl.graph
}

// specOf returns the spec that a task starts with, as JSON. It has the variables that a run was started with.
func (cl *class) specOf(t *task) json.RawMessage {
	if env := t.env(); len(env) > 0 {
		return encodeSpec(new(withEnv(*cl.spec, env)))
	}
	return cl.encodedSpec()
}

// encodedSpec returns the spec as JSON. Many classes never launch a task, so it is encoded on first use.
func (cl *class) encodedSpec() json.RawMessage {
	if cl.specJSON == nil {
		cl.specJSON = encodeSpec(cl.spec)
	}
	return cl.specJSON
}

func encodeSpec(spec *api.Spec) json.RawMessage {
	b, err := json.Marshal(spec)
	if err != nil {
		panic(err) // it has a canonical form
	}
	return b
}

// launchedTasks yields the launched tasks of a service, and whether each one will stay. During
// a deploy only tasks of its version will: all others are replaced, now or in a later
// step.
func (cl *class) launchedTasks(yield func(t *record.Task, stays bool) bool) {
	for _, s := range cl.job.slots {
		stays := s.newest()
		if cl.job.rollout != nil {
			stays = s.onVersion(cl.version())
		}
		for _, t := range s.live {
			if t.launched() && !yield(t.rec, t == stays) {
				return
			}
		}
	}
}
