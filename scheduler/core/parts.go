package core

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// A task of a workflow with a command of its own has a job, which is deployed with the workflow. This file deploys these
// jobs, and refuses workflows that cannot run.

// partOf returns the request that deploys the job of a task, nil if the task has none of its own.
func partOf(op PutJob, task string) *PutJob {
	spec := op.Spec.Part(task)
	if spec == nil {
		return nil
	}
	canonical, err := spec.Canonical()
	if err != nil {
		panic(err) // the workflow has a canonical form, and this is a part of it
	}
	return &PutJob{Spec: spec, Canonical: canonical, Checked: op.Parts[task], Notes: op.Notes, workflow: op.Spec.Job}
}

// refuseWorkflow returns why a workflow cannot run: jobs or pools that it needs are missing, or one of its parts is refused.
func (ds *deploys) refuseWorkflow(op PutJob) *Error {
	if op.Spec.Kind != api.KindWorkflow {
		return nil
	}
	wrong := flow.Missing(op.Spec, func(key string) *api.Spec { return ds.specOf(key, op.Beside) }, ds.pools.exists)
	for _, name := range op.Spec.TaskNames() {
		part := partOf(op, name)
		if part == nil {
			continue
		}
		switch err := ds.checkPut(*part); {
		case err == nil:
		case err.Kind != Invalid || len(err.Fields) == 0:
			return err
		default:
			for _, f := range err.Fields {
				f.Location = strict.Join("tasks", name) + "." + f.Location
				wrong = append(wrong, f)
			}
		}
	}
	if len(wrong) > 0 {
		return &Error{Kind: Invalid, Detail: fmt.Sprintf("%s cannot run", op.Spec.Job), Fields: wrong}
	}
	return nil
}

// refuseAgain returns why an earlier deploy cannot run any more, also for the tasks of a workflow.
func (ds *deploys) refuseAgain(j *job, to *deploy) *Error {
	spec := to.class.spec
	if err := cmp.Or(ds.refuseVolumes(spec), ds.refuseGuests(spec), ds.refuseOutputs(spec), ds.secrets.refuse(spec), ds.refuseBalancer(spec, int(j.rec.Instances))); err != nil {
		return err
	}
	if spec.Kind != api.KindWorkflow {
		return nil
	}
	for _, name := range sortedKeys(to.rec.Parts) {
		part := ds.jobByKey[api.PartKey(j.rec.Key, name)]
		if err := ds.refuseAgain(part, part.deploy(to.rec.Parts[name])); err != nil {
			return err
		}
	}
	if wrong := flow.Missing(spec, func(key string) *api.Spec { return ds.specOf(key, nil) }, ds.pools.exists); len(wrong) > 0 {
		return &Error{Kind: Invalid, Detail: fmt.Sprintf("deploy %d of %s cannot run any more", to.rec.Number, j.rec.Key), Fields: wrong}
	}
	return nil
}

// specOf returns the spec that a job will have: one of those that are deployed together, or else its current one.
func (s *state) specOf(key string, beside []*api.Spec) *api.Spec {
	if i := slices.IndexFunc(beside, func(b *api.Spec) bool { return b.Job == key }); i >= 0 {
		return beside[i]
	}
	if j := s.jobByKey[key]; j != nil && !j.rec.Removing {
		return j.target().class.spec
	}
	return nil
}

// refuseOwner returns why a job cannot be deployed by a request: jobs of tasks are deployed with their workflow.
func refuseOwner(j *job, workflow string) *Error {
	switch {
	case j.rec.Workflow == workflow:
		return nil
	case workflow == "":
		return conflict("%s belongs to a task of the workflow %s: change that instead", j.rec.Key, j.rec.Workflow)
	}
	return conflict("%s, which a task of %s needs, is the name of another job: rename the task", j.rec.Key, workflow)
}

// deployParts deploys the jobs of a workflow's tasks, and remembers their deploys with that of the workflow.
func (ds *deploys) deployParts(j *job, d *deploy, op PutJob, actor string) {
	for _, name := range op.Spec.TaskNames() {
		part := partOf(op, name)
		if part == nil {
			continue
		}
		if _, err := ds.putJob(*part, actor); err != nil {
			panic(fmt.Sprintf("core: %s was checked: %v", part.Spec.Job, err))
		}
		ds.keepPart(j, d, name, ds.jobByKey[part.Spec.Job])
	}
}

// returnParts returns the jobs of a workflow's tasks to what they ran in an earlier deploy of it.
func (ds *deploys) returnParts(j *job, d, of *deploy, notes Notes, actor string) {
	for _, name := range sortedKeys(of.rec.Parts) {
		part := ds.jobByKey[api.PartKey(j.rec.Key, name)]
		if to := part.deploy(of.rec.Parts[name]); to.rec.Digest != part.target().rec.Digest {
			if _, err := ds.redeploy(part, to, record.DeployKind_DEPLOY_KIND_ROLLBACK, notes, actor, &record.Rollout{}); err != nil {
				panic(fmt.Sprintf("core: %s ran before: %v", part.rec.Key, err))
			}
		}
		ds.keepPart(j, d, name, part)
	}
}

func (ds *deploys) keepPart(j *job, d *deploy, task string, part *job) {
	part.workflow = j
	if d.rec.Parts == nil {
		d.rec.Parts = map[string]uint32{}
	}
	d.rec.Parts[task] = part.rec.Deploy
}

// dropParts removes the jobs of tasks that no deploy of their workflow has any more.
func (ds *deploys) dropParts(j *job) {
	if j.kind() != api.KindWorkflow {
		return
	}
	for _, part := range ds.partsOf(j) {
		task := part.task()
		if !slices.ContainsFunc(j.deploys, func(d *deploy) bool { return d.rec.Parts[task] != 0 }) && !part.rec.Removing {
			if _, err := ds.jobs.removeJob(part, "perigee"); err != nil {
				panic(err) // removing a job always succeeds
			}
		}
	}
}

// partsOf returns the jobs of a workflow's tasks, by name.
func (s *state) partsOf(j *job) (all []*job) {
	for _, part := range s.jobByKey {
		if part.rec.Workflow == j.rec.Key {
			all = append(all, part)
		}
	}
	slices.SortFunc(all, func(a, b *job) int { return cmpString(a.rec.Key, b.rec.Key) })
	return all
}

// task returns the name of the task that a job belongs to.
func (j *job) task() string { return strings.TrimPrefix(j.rec.Key, api.PartKey(j.rec.Workflow, "")) }

// neededByWorkflow reports whether a kept deploy of the job's workflow needs one of its deploys.
func (j *job) neededByWorkflow(number uint32) bool {
	return j.workflow != nil && slices.ContainsFunc(j.workflow.deploys, func(d *deploy) bool { return d.rec.Parts[j.task()] == number })
}

// breaks warns of workflows that a new spec of a job, or its removal with nil, keeps from running.
func (s *state) breaks(j *job, spec *api.Spec) (warnings []string) {
	for _, other := range s.dependents[j.rec.Key] {
		if other != j && !other.rec.Removing {
			warnings = append(warnings, flow.Breaks(other.target().class.spec, j.rec.Key, spec)...)
		}
	}
	slices.Sort(warnings)
	return warnings
}
