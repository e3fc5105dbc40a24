package sim

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/cron"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// checks holds the state for checking the design's invariants.
type checks struct {
	w     *world
	lines []traceLine
	steps int // number of calls of afterStep
	specs map[string]*parsedSpec

	atRest      *layout // of the durable records, during mismatch
	crons       cronChecks
	tasks       taskChecks
	leaders     leaderChecks
	offers      offerChecks
	roles       roleChecks
	deploys     deployChecks
	runs        map[string][]string // by request: ids of the runs that it started
	removed     map[string]bool     // keys of runs that were removed with their jobs in the step that created them
	userChanged map[string]bool     // jobs that users changed in this entry
	events      eventChecks
	holds       holdChecks
	workflows   workflowChecks
	volumes     volumeChecks
}

func newChecks(w *world) *checks {
	return &checks{w: w, specs: map[string]*parsedSpec{}, runs: map[string][]string{}, removed: map[string]bool{},
		userChanged: map[string]bool{}, volumes: newVolumeChecks(), holds: newHoldChecks(), roles: newRoleChecks(),
		crons: newCronChecks(), tasks: newTaskChecks(), leaders: newLeaderChecks(), offers: newOfferChecks(),
		deploys: newDeployChecks(), events: newEventChecks(), workflows: newWorkflowChecks()}
}

const recentLines = 60

func (c *checks) recordTrace(line traceLine) {
	c.lines = append(c.lines, line)
	if len(c.lines) > 2*recentLines {
		c.lines = slices.Delete(c.lines, 0, recentLines)
	}
}

func (c *checks) recentTrace() (lines []string) {
	for _, l := range c.lines[max(0, len(c.lines)-recentLines):] {
		lines = append(lines, l.String())
	}
	return lines
}

func (c *checks) fail(format string, args ...any) { panic(violation(fmt.Sprintf(format, args...))) }

// parsedSpec is a parsed spec with its defaults, and the behaviour of its simulated tasks.
type parsedSpec struct {
	*api.Spec
	behaviour behaviour
	schedule  *cron.Schedule // of a cron
}

func (c *checks) specOf(d *record.Deploy) *parsedSpec {
	if s := c.specs[string(d.Spec)]; s != nil {
		return s
	}
	spec, err := api.ParseSpec(d.Spec)
	if err != nil {
		c.fail("the spec of deploy %d of %s cannot be read: %v", d.Number, d.Job, err)
	}
	c.w.generated.addFields("", reflect.ValueOf(spec))
	full := spec.WithDefaults()
	var image api.ImageConfig // a verification has its containerizer only there
	if isOneOff(d.Job) && json.Unmarshal(d.Image, &image) == nil {
		full.Containerizer = image.Containerizers[0]
	}
	s := &parsedSpec{Spec: &full}
	if full.Kind == api.KindWorkflow || isOneOff(d.Job) {
		// These have no command of the simulation.
	} else if err := json.Unmarshal([]byte(full.Command), &s.behaviour); err != nil {
		c.fail("the command of deploy %d of %s cannot be read: %v", d.Number, d.Job, err)
	}
	if full.Schedule != nil {
		s.schedule, err = cron.Parse(full.Schedule.Cron, full.Schedule.Zone)
		if err != nil {
			c.fail("%v", err)
		}
	}
	c.specs[string(d.Spec)] = s
	return s
}

// spec returns the current spec of a job.
func (c *checks) spec(j *record.Job) *parsedSpec {
	d := c.w.journal.deploy(j.Key, j.Deploy)
	if d == nil {
		c.fail("%s wants deploy %d, which is not kept", j.Key, j.Deploy)
	}
	return c.specOf(d)
}

// recordWritten checks one record as it becomes durable.
func (c *checks) recordWritten(key string, before, after core.Record) {
	c.checkRetention(key, before, after)
	if before == nil && after == nil {
		c.removed[key] = true
	}
	switch after := after.(type) {
	case nil:
		switch old := before.(type) {
		case *record.Task:
			delete(c.events.tasks, old.Id)
		case *record.Job:
			c.w.cover("job removed")
			c.forgetJob(old)
		case *record.Rollout:
			c.rolloutWritten(old, nil)
		case *record.Run:
			c.workflows.deleted = append(c.workflows.deleted, old)
		case *record.Pool:
			c.workflows.resized[old.Name] = true
		case *record.Volume:
			c.volumeWritten(old, nil)
		}
	case *record.Volume:
		old, _ := before.(*record.Volume)
		c.volumeWritten(old, after)
	case *record.Pool:
		c.workflows.resized[after.Name] = true
	case *record.HeldMachine:
		old, _ := before.(*record.HeldMachine)
		c.heldMachineWritten(old, after)
	case *record.Group:
		old, _ := before.(*record.Group)
		c.groupWritten(old, after)
	case *record.Rollout:
		old, _ := before.(*record.Rollout)
		c.rolloutWritten(old, after)
	case *record.Task:
		old, _ := before.(*record.Task)
		c.events.written = append(c.events.written, after)
		c.taskWritten(old, after)
	case *record.Deploy:
		old, _ := before.(*record.Deploy)
		c.deployWritten(old, after)
	case *record.Job:
		old, _ := before.(*record.Job)
		if old != nil && old.CreatedAt != after.CreatedAt {
			c.forgetJob(old) // it was removed and created again in one entry
			old = nil
		}
		c.jobWritten(old, after)
	case *record.Run:
		old, _ := before.(*record.Run)
		c.runWritten(old, after)
	}
}

func (c *checks) jobWritten(before, after *record.Job) {
	c.deploys.jobs[after.Key], c.deploys.before[after.Key] = true, before
	if before == nil {
		c.userChanged[after.Key] = true
		c.coverJobCreated(after)
		return
	}
	if after.Revision < before.Revision || after.LastDeploy < before.LastDeploy {
		c.fail("what counts up never goes back: %s was at revision %d and deploy %d, and is at %d and %d",
			after.Key, before.Revision, before.LastDeploy, after.Revision, after.LastDeploy)
	}
	if after.Revision > before.Revision {
		c.userChanged[after.Key] = true
	}
	c.coverJobChanged(before, after)
	c.checkDecidedThrough(before, after)
}

// forgetJob forgets a removed job: a new one may get the same name, and clocks differ.
func (c *checks) forgetJob(j *record.Job) {
	c.crons.forget(j.Key)
	c.deploys.forget(j.Key)
	c.workflows.forget(j.Key)
}

// entryWritten checks a durable entry as a whole, once all of its records are applied.
func (c *checks) entryWritten() {
	c.checkInstantsRecorded()
	c.checkBefore()
	for _, t := range c.tasks.ready {
		c.checkHealthyBeforeReady(t)
		c.checkRouted(t)
	}
	c.checkDeploys()
	c.checkLiveTasks()
	c.checkAvailability()
	c.checkDrained()
	c.checkPerAgent()
	c.checkWorkflows()
	c.checkTimelines()
	c.tasks.resetEntry()
	clear(c.userChanged)
}

// checkRejected checks that a rejected request changes nothing.
func (c *checks) checkRejected(r core.Ready) {
	for _, reply := range r.Replies {
		if reply.Err != nil && len(r.Writes)+len(r.Events) > 0 {
			c.fail("bad input changes nothing: a request gets the response %q and writes %s",
				reply.Err.Detail, r.Writes[0].Key)
		}
	}
}

// checkReply checks that the reply to StartRuns has the requested number of runs, and that they are durable.
func (c *checks) checkReply(r *request, result core.Result) {
	op, ok := r.Op.(core.StartRuns)
	if !ok {
		return
	}
	if len(result.Runs) != len(op.Runs) {
		c.fail("%s requested %d runs and got %d", r.name, len(op.Runs), len(result.Runs))
	}
	for i, id := range result.Runs {
		c.checkSizeRecorded(op.Job, id, op.Runs[i].Resources)
		if !slices.Contains(c.runs[r.name], id) && !c.removed[record.RunKey(op.Job, id)] {
			c.fail("durable before visible: %s returned run %s, which is not durable", r.name, id)
		}
	}
}

// requestedRuns returns the number of runs in a StartRuns request, or -1 for other requests.
func (c *checks) requestedRuns(name string) int {
	if r := c.w.users.byName[name]; r != nil {
		if op, ok := r.Op.(core.StartRuns); ok {
			return len(op.Runs)
		}
	}
	return -1
}

// slowCheckInterval is the number of steps between checks of pending reasons, which are slow because they examine all
// agents.
const slowCheckInterval = 48

// afterStep checks the invariants that must hold after every step.
func (c *checks) afterStep() {
	c.checkOffersNotHoarded()
	c.checkIdleRoles()
	c.excuseUndiscovered()
	c.observeClocks()
	c.steps++
	if c.steps%(slowCheckInterval*c.w.scale) == 0 {
		c.checkPendingReasons()
		c.checkDerivedProgress()
	}
}

// checkPendingReasons checks that every pending task has a reason, and that no job is reconciled forever.
func (c *checks) checkPendingReasons() {
	s := c.w.leader()
	if s == nil {
		return
	}
	observed := s.core.Observe()
	if observed.LoopsCut > 0 {
		c.fail("a step ends: a job requeued itself endlessly and was cut off")
	}
	for job, reasons := range observed.Pending {
		for _, r := range reasons {
			if r.Summary == "" || r.Tasks == 0 {
				c.fail("a pending task always has a reason: %s has %+v", job, r)
			}
			c.coverPending(r)
		}
	}
}

func (c *checks) coverPending(r api.PendingReason) {
	for _, rejection := range r.Refused {
		switch rejection.Filter {
		case "cpus", "memory":
			c.w.cover("no room")
		case "ports":
			c.w.cover("ports run out")
		case "limit":
			c.w.cover("limit per host met")
		case "constraint":
			if rejection.Agents == r.Agents {
				c.w.cover("instance fits nowhere")
			}
		}
	}
}

// millis returns the time of a timestamp in a record.
func millis(ms int64) time.Time { return time.UnixMilli(ms).UTC() }
