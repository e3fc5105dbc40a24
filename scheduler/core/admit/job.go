package admit

import (
	"fmt"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
)

// Lookup is the result of querying registries and artifact stores about one unit.
type Lookup struct {
	Image      []byte // JSON of api.ImageConfig; nil without an image
	Signatures []byte // JSON of a list of api.Signature; nil if nothing is signed
	// Unsigned explains each image or artifact without a signature. It is not stored with a deploy.
	Unsigned []api.ProblemField
}

// Lookups has the Lookup of each workflow task by name, and that of the job itself under "".
type Lookups map[string]Lookup

// Unit is one job that a spec deploys. It must not be modified.
type Unit struct {
	Spec      *api.Spec
	Canonical []byte              // canonical JSON of Spec
	Defaults  api.DefaultsEdition // of Parsed
	Lookup
	Parsed
	// Matched is Requirements.MatchAgents for a per-agent service, as of the request. It may be nil.
	Matched map[string]bool
	// Workflow is set for a task job, and Task if the unit was expanded from that workflow.
	Workflow, Task string
	// isBefore marks the task job of a service. It shares the service's lookups, and so runs the same digests.
	isBefore bool
}

// Job is a valid spec, expanded into everything that will run.
type Job struct {
	units    []*Unit // the job itself, then its tasks in dependency order
	warnings []string
}

// Expand expands a valid spec whose images are pinned. The spec must not be modified afterward.
func Expand(spec *api.Spec, lookups Lookups) (*Job, error) {
	units := Units(spec)
	if before := spec.BeforeJob(); before != nil {
		units = append(units, &Unit{Spec: before, Workflow: spec.Job, Task: api.BeforeTask, isBefore: true})
	}
	var previous *Unit
	for _, u := range units {
		var err error
		u.Canonical, err = u.Spec.Canonical()
		if err != nil {
			return nil, fmt.Errorf("%s: %w", u.Spec.Job, err)
		}
		u.Defaults = api.CurrentDefaults
		u.Lookup = lookups[u.Task]
		if u.isBefore {
			u.Lookup = units[0].Lookup
		}
		if err := u.parseAfter(previous); err != nil {
			return nil, err
		}
		previous = u
	}
	return &Job{units, spec.Warnings()}, nil
}

// Restore expands a stored spec. It keeps the stored bytes, which may have fields of a newer version. workflow is
// the one that the job belongs to, or "".
func Restore(canonical []byte, workflow string, lookups Lookups) (*Job, error) {
	spec, err := api.ParseSpec(canonical)
	if err != nil {
		return nil, err
	}
	j, err := Expand(spec, lookups)
	if err != nil {
		return nil, err
	}
	j.Root().Canonical, j.Root().Workflow = canonical, workflow
	return j, nil
}

// Assemble returns the job that consists of parsed units: its own, then those of its tasks in dependency order.
func Assemble(units []*Unit) *Job { return &Job{units: units} }

// Units lists the units of a spec that need lookups, without canonical forms and Parsed. The sidecars and hooks of a
// task's unit share their memory with the spec.
func Units(spec *api.Spec) []*Unit {
	units := []*Unit{{Spec: spec}}
	for _, task := range spec.TaskNames() {
		if taskSpec := spec.Part(task); taskSpec != nil {
			units = append(units, &Unit{Spec: taskSpec, Workflow: spec.Job, Task: task})
		}
	}
	return units
}

// WithDefaultsOf returns the job with the defaults of an edition.
func (j *Job) WithDefaultsOf(edition api.DefaultsEdition) *Job {
	other := &Job{warnings: j.warnings}
	for _, u := range j.units {
		other.units = append(other.units, u.WithDefaultsOf(edition))
	}
	return other
}

// Key returns the job's name, as team/stage/name.
func (j *Job) Key() string { return j.Spec().Job }

// Spec returns the spec that the job was expanded from.
func (j *Job) Spec() *api.Spec { return j.Root().Spec }

// Warnings describes the settings of the spec that are valid, but may be mistakes.
func (j *Job) Warnings() []string { return j.warnings }

// Root returns the unit of the job itself.
func (j *Job) Root() *Unit { return j.units[0] }

// Tasks returns the units of a workflow's tasks, in dependency order, or that of a service's update.before.
func (j *Job) Tasks() []*Unit { return j.units[1:] }

// Images returns the image settings of the job and its task jobs, by name.
func (j *Job) Images() map[string]*api.ImageConfig {
	images := map[string]*api.ImageConfig{}
	for _, u := range j.units {
		images[u.Spec.Job] = api.ParseImageConfig(u.Image)
	}
	return images
}

// Path returns the prefix of the unit's fields in the spec, such as "tasks.load.".
func (u *Unit) Path() string {
	if u.isBefore {
		return "update.before."
	}
	if u.Task == "" {
		return ""
	}
	return strict.Join("tasks", u.Task) + "."
}

// Names returns the names by which an operator's patterns select the unit: its own, and that of its workflow.
func (u *Unit) Names() []string {
	if u.Workflow == "" {
		return []string{u.Spec.Job}
	}
	return []string{u.Spec.Job, u.Workflow}
}

// Size returns the bytes that are stored for the lookup.
func (l Lookup) Size() int { return len(l.Image) + len(l.Signatures) }
