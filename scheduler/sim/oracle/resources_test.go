package oracle

import (
	"regexp"
	"slices"
	"strings"
)

// This file checks what teardowns are for, without the model's rules. Each item of a setup creates a resource that is
// named after PERIGEE_WORKFLOW_RUN. The checks use only the job file, the launched tasks and the API's responses:
//
//   - When a run has ended, each resource is removed, or the run shows why not.
//   - No task starts after a resource that it uses was torn down, and no teardown starts while its resource is in use.

type resourceKey struct{ workflow, run, setup, item, teardown string }

type resource struct {
	creations []*launch // since it was last removed
	removals  []*launch // since it was first created
	tornDown  bool      // its teardown has started since it was last created
}

// uniqueValue matches the values that identify a resource.
var uniqueValue = regexp.MustCompile(`^v\d+$`)

func (d spec) task(name string) taskSpec {
	return first(d.tasks, func(t taskSpec) bool { return t.name == name })
}

// checkResources takes the tasks that were launched and the runs that have ended since the last call.
func (s *scenario) checkResources(launches []*launch, finished []*run) {
	if !s.hasTeardowns {
		return
	}
	for _, r := range finished {
		s.checkRemoved(r)
	}
	for _, l := range launches {
		j := first(s.jobs, func(j *job) bool { return jobPrefix+j.name == l.part.Workflow })
		s.checkLaunch(first(j.runs, func(r *run) bool { return s.ids[r] == l.part.Run }), l)
	}
}

// resourcesOf returns the resources of a run. It forgets those whose teardown the user has removed from the job file.
func (s *scenario) resourcesOf(r *run) map[resourceKey]*resource {
	all := map[resourceKey]*resource{}
	for key, res := range s.resources {
		switch {
		case key.workflow != r.job.name || key.run != s.ids[r.firstOfChain()]:
		case r.spec.task(key.teardown).isTeardownOf(key.setup):
			all[key] = res
		default:
			delete(s.resources, key)
		}
	}
	return all
}

func (s *scenario) checkLaunch(r *run, l *launch) {
	name := l.part.Task
	for key, res := range s.resourcesOf(r) {
		if key.teardown == name {
			res.tornDown = true
			res.removals = append(res.removals, l)
			checkUnused(r.spec, key, l)
		} else if res.tornDown && uses(r.spec, name, key) && r.spec.task(name).when != failed {
			s.checkNotNeeded(r, name, key)
		}
	}
	for _, t := range r.spec.tasks {
		if !t.isTeardownOf(name) {
			continue
		}
		key := resourceKey{r.job.name, l.Variables("")["PERIGEE_WORKFLOW_RUN"], name, l.Parameters["item"], t.name}
		if s.resources[key] == nil {
			s.resources[key] = new(resource)
		}
		res := s.resources[key]
		res.creations = append(res.creations, l)
		res.tornDown = false
	}
}

// uses reports whether a task depends on a setup, and on no teardown.
func uses(d spec, name string, key resourceKey) bool {
	g := namedGraph(d.tasks)
	followsTeardown := some(d.tasks, func(t taskSpec) bool {
		return t.isTeardown() && (t.name == name || g.isDownstream(name, t.name))
	})
	return g.isDownstream(name, key.setup) && !followsTeardown
}

func checkUnused(d spec, key resourceKey, teardown *launch) {
	for _, other := range teardown.alongside {
		isSameRun := other.part.Workflow == teardown.part.Workflow && other.part.Run == teardown.part.Run
		if isSameRun && (other.part.Task == key.setup || uses(d, other.part.Task, key)) {
			failf("RESOURCE %+v is torn down while %+v runs", key, other.part)
		}
	}
}

// checkNotNeeded checks a user that starts without a resource. The run must not claim that the resource exists, unless
// a mark vouches for the setup or for a task in between.
func (s *scenario) checkNotNeeded(r *run, user string, key resourceKey) {
	var shown apiRun
	s.cluster.get(s.path(r), &shown)
	g := namedGraph(r.spec.tasks)
	isVouchedFor := some(shown.Tasks, func(t apiTask) bool {
		isOnPath := (t.Name == key.setup || g.isDownstream(t.Name, key.setup)) && g.isDownstream(user, t.Name)
		return t.MarkedBy != "" && isOnPath
	})
	setup := shown.task(key.setup)
	if setup.State != succeeded || isVouchedFor {
		return
	}
	isClaimed := setup.Earlier != "" || key.item == "" && !r.spec.task(key.setup).isMapped()
	if setup.Earlier == "" && r.spec.task(key.setup).isMapped() {
		var items page[apiItem]
		s.cluster.get(s.path(r)+"/tasks/"+key.setup+"/items", &items)
		isClaimed = some(items.Items, func(i apiItem) bool { return i.Name == key.item && key.item != "" })
	}
	if isClaimed {
		failf("RESOURCE %+v was torn down, but %s %s starts", key, r, user)
	}
}

func (r apiRun) task(name string) apiTask {
	return first(r.Tasks, func(t apiTask) bool { return t.Name == name })
}

// checkRemoved checks a run that has ended.
func (s *scenario) checkRemoved(r *run) {
	var shown apiRun
	s.cluster.get(s.path(r), &shown)
	for key, res := range s.resourcesOf(r) {
		teardown := shown.task(key.teardown)
		switch {
		case len(res.creations) == 0:
		case teardown.MarkedBy != "":
			res.creations = nil
		case teardown.State == succeeded:
			res.checkRemovals(r.spec.task(key.teardown), shown.task(key.setup), key)
			res.creations = nil
		case teardown.State == failed:
		case teardown.State == cancelled && (s.usedSkipTeardowns[r] || shown.StartedAt == nil):
		default:
			failf("RESOURCE %+v remains after %s, whose teardown is %s", key, r, teardown.State)
		}
	}
}

// checkRemovals checks that a teardown that has succeeded did run after each creation, and was told what to remove.
func (res *resource) checkRemovals(teardown taskSpec, setup apiTask, key resourceKey) {
	if teardown.eachFrom != "" && teardown.eachFrom != key.setup {
		return // another task says what there is to remove
	}
	for _, creation := range res.creations {
		id := creation.written["v"]
		isIdentified := teardown.takesValueOf(key.setup) && uniqueValue.MatchString(id) && setup.MarkedBy == ""
		if teardown.eachFrom != "" && !isIdentified {
			continue
		}
		removes := func(l *launch) bool {
			ids := slices.Concat(asList(l.Parameters["in"]), strings.Fields(l.Parameters["item"]))
			return l.succeeded && l.at >= creation.at && (!isIdentified || slices.Contains(ids, id))
		}
		if !some(res.removals, removes) {
			failf("RESOURCE %+v %s remains, although its teardown has succeeded", key, id)
		}
	}
}
