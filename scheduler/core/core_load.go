package core

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/service"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Load returns a Core with the state of a journal, whose records may come in any order. It fails if a record refers to
// a missing one, or if a spec cannot be parsed, because a scheduler that continued would lose state.
func Load(cfg Config, records iter.Seq2[string, Record]) (*Core, error) {
	return NewPreloader(cfg).Load(records, nil)
}

// Load completes the Core, and uses up the Preloader. records may omit those that were passed to Add for the jobs that
// it has. The Core reports its work to tracer, if that is not nil, starting with the load.
func (p *Preloader) Load(records iter.Seq2[string, Record], tracer Tracer) (*Core, error) {
	c := p.core
	c.trace.tracer = tracer
	c.trace.cluster(Loading)
	l := loader{core: c, deploys: map[string][]*record.Deploy{}, rollouts: map[string]*record.Rollout{},
		runs:   map[string]*run{},
		chunks: map[string]*record.IdempotentReply{}}
	for key, m := range records {
		if !p.covers(m) {
			l.add(key, m)
		}
	}
	for _, rest := range p.rest {
		l.taskList = append(l.taskList, rest...)
	}
	c.placer.LoadAgents()
	l.isolateQuarantined()
	for _, link := range []func() error{l.linkJobs, l.linkRuns, l.linkShared, l.linkTasks, l.linkAccepted} {
		if err := link(); err != nil {
			return nil, err
		}
	}
	c.trace.cluster(Loading)
	l.linkInstances()
	l.reserveQuarantined()
	l.linkWorkflows()
	for _, rec := range l.upstreams {
		if j := c.jobByKey[rec.Job]; j != nil {
			c.trace.job(j, Loading)
			j.upstreams = &upstreams{entry: entryOf(rec)}
			c.balancers.load(j)
		}
	}
	c.trace.cluster(Loading)
	c.oneOffs.resumeLoans()
	l.linkEstimates()
	l.linkRunGroups()
	c.webhooks.link()
	l.linkReplies()
	return c, nil
}

// ScheduleError is returned by Load for a schedule whose time zone an earlier leader's machine had, but this one lacks.
// The rest of the state can be loaded once Owner is quarantined.
type ScheduleError struct {
	Owner Owner
	Err   error
}

func (e *ScheduleError) Error() string { return e.Err.Error() }

// loader collects journal records in any order, and then links them into a Core.
type loader struct {
	core     *Core
	deploys  map[string][]*record.Deploy
	rollouts map[string]*record.Rollout // by job
	runs     map[string]*run            // by key
	runList  []*record.Run
	taskList []*record.Task

	runGroups  []*record.RunGroup
	unrepaired []*record.UnrepairedRun

	instances []*record.Instance
	upstreams []*record.Upstreams
	estimates []*record.Estimate
	coverages []*record.Coverage
	groups    []*record.Group
	accepted  []*record.AcceptedRuns
	deferred  []*record.DeferredUpdates
	borrowed  []*record.Run                      // child runs in loaded jobs that are quarantined with their workflow
	chunks    map[string]*record.IdempotentReply // by journal key
}

// add installs a record in the Core, or holds it for linking.
func (l *loader) add(key string, m Record) {
	c := l.core
	switch m := m.(type) {
	case *record.Cluster:
		c.cluster = m
		c.absent = service.AbsentAgentsOf(m)
	case *record.Leader:
		c.leader = m
	case *record.Job:
		c.jobByKey[m.Key] = newJob(m)
	case *record.Deploy:
		l.deploys[m.Job] = append(l.deploys[m.Job], m)
	case *record.Rollout:
		l.rollouts[m.Job] = m
	case *record.Instance:
		l.instances = append(l.instances, m)
	case *record.Group:
		l.groups = append(l.groups, m)
	case *record.Quarantine:
		if key != record.KeySuspect {
			c.quarantined.records[OwnerOf(m)] = m
		}
	case *record.DeferredUpdates:
		l.deferred = append(l.deferred, m)
	case *record.Run:
		l.runList = append(l.runList, m)
	case *record.RunGroup:
		l.runGroups = append(l.runGroups, m)
	case *record.UnrepairedRun:
		l.unrepaired = append(l.unrepaired, m)
	case *record.AcceptedRuns:
		l.accepted = append(l.accepted, m)
	case *record.Task:
		l.taskList = append(l.taskList, m)
	case *record.Recorder:
		c.retention.histories.load(m)
	case *record.Webhook, *record.WebhookCursor, *record.WebhookTail, *record.DeadLetter:
		c.webhooks.load(m)
	case *record.HoldRequest, *record.HeldMachine:
		c.holds.load(m)
	case *record.Dedication:
		c.placer.SetDedication(m.Selector, m)
	case *record.Stop:
		c.state.stops[api.Work(m.What)] = m
	case *record.Volume:
		c.storage.add(m)
	case *record.Pool:
		c.pools.get(m.Name).rec = m
	case *record.SharedParameters:
		c.addShared(m)
	case *record.Coverage:
		l.coverages = append(l.coverages, m)
	case *record.Quota:
		c.quotas.records[m.Team] = m
		c.quotas.apply(m.Team, m)
	case *record.StageUser:
		c.stageUsers[m.Stage] = m
	case *record.Repository:
		c.loadRepository(m)
	case *record.Secret:
		c.secretByName[m.Name] = m
	case *record.Upstreams:
		l.upstreams = append(l.upstreams, m)
	case *record.Estimate:
		l.estimates = append(l.estimates, m)
	case *record.Agent:
		c.census.known[m.Id] = m
	case *record.SigningKeys:
		c.signingKeys = m
	case *record.JobGrants:
		c.identities.grants[m.Team] = m
	case *record.Token:
		c.tokens.byID[m.Id] = m
	case *record.SignOut:
		c.tokens.signOuts[m.Session] = m
	case *record.IdempotentReply:
		if own, ok := strings.CutPrefix(key, record.PrefixIdempotency); ok {
			c.requests.idempotency.replies[own] = m
		} else {
			l.chunks[key] = m
		}
	}
}

func (l *loader) linkJobs() error {
	c := l.core
	for _, key := range slices.Sorted(maps.Keys(c.jobByKey)) {
		j := c.jobByKey[key]
		c.trace.job(j, Loading)
		if err := c.linkDeploys(j, l.deploys[key]); err != nil {
			return err
		}
		c.applyStageUser(j) // its deploys may have been loaded first
		if err := l.linkRollout(j); err != nil {
			return err
		}
		if err := c.runs.setSchedule(j); err != nil {
			return &ScheduleError{Owner: j.owner(), Err: err}
		}
	}
	return nil
}

func (c *Core) linkDeploys(j *job, deploys []*record.Deploy) error {
	for _, rec := range deploys {
		d := &deploy{entry: entryOf(rec)}
		cl, err := c.loadClass(j, d)
		if err != nil {
			return err
		}
		d.class = cl
		j.deploys = append(j.deploys, d)
	}
	slices.SortFunc(j.deploys, func(a, b *deploy) int { return cmp.Compare(a.rec.Number, b.rec.Number) })
	if j.target() == nil {
		return fmt.Errorf("job %s wants deploy %d, which is missing", j.rec.Key, j.rec.Deploy)
	}
	return nil
}

// linkRollout restores the rollout of a job's deploy.
func (l *loader) linkRollout(j *job) error {
	rec := l.rollouts[j.rec.Key]
	if rec == nil {
		return nil
	}
	d := j.deploy(rec.Deploy)
	if d == nil || d.class.spec.Update == nil {
		return fmt.Errorf("job %s has deploy %d in progress, which is missing", rec.Job, rec.Deploy)
	}
	if rec.Back != 0 && j.deploy(rec.Back) == nil {
		return fmt.Errorf("deploy %d of job %s would return to deploy %d, which is missing",
			rec.Deploy, rec.Job, rec.Back)
	}
	j.rollout = newRollout(j, d, rec)
	l.core.offers.countDeploying(j)
	return nil
}

func (l *loader) linkRuns() error {
	c := l.core
	slices.SortFunc(l.runList, func(a, b *record.Run) int {
		return cmp.Or(cmp.Compare(a.EndedAt, b.EndedAt), cmp.Compare(a.CreatedAt, b.CreatedAt), cmp.Compare(a.Id, b.Id))
	})
	for _, rec := range l.runList {
		j := c.jobByKey[rec.Job]
		if j == nil {
			return fmt.Errorf("run %s belongs to job %s, which is missing", rec.Id, rec.Job)
		}
		c.trace.job(j, Loading)
		r := &run{entry: entryOf(rec), job: j}
		l.runs[record.RunKey(rec.Job, rec.Id)] = r
		if rec.State.Terminal() {
			c.retention.retainRun(r)
		} else {
			j.runs.add(r)
		}
	}
	return nil
}

func (l *loader) linkTasks() error {
	c := l.core
	if len(c.taskByID) == 0 {
		c.taskByID = make(map[string]*task, len(l.taskList))
	}
	var j *job
	for _, rec := range sortByEnd(l.taskList) {
		if j == nil || j.rec.Key != rec.Job {
			if j = c.jobByKey[rec.Job]; j == nil {
				return fmt.Errorf("task %s belongs to job %s, which is missing", rec.Id, rec.Job)
			}
			c.trace.job(j, Loading)
		}
		t := &task{entry: entryOf(rec), job: j}
		if rec.Run != "" {
			t.run = l.runs[record.RunKey(rec.Job, rec.Run)]
			if t.run == nil {
				return fmt.Errorf("task %s belongs to run %s of %s, which is missing", rec.Id, rec.Run, rec.Job)
			}
		}
		if d := j.deploy(rec.Deploy); d != nil {
			t.class = d.class
		} else if t.live() {
			return fmt.Errorf("task %s belongs to deploy %d of %s, which is missing", rec.Id, rec.Deploy, rec.Job)
		}
		c.attachTask(t)
	}
	return nil
}

// sortByEnd sorts tasks in place: the live ones by ID, and then the others by their end. That takes linear time for
// the live ones if they are in the order of their keys.
func sortByEnd(tasks []*record.Task) []*record.Task {
	var ended []*record.Task
	live := slices.DeleteFunc(tasks, func(t *record.Task) bool {
		if t.EndedAt != 0 {
			ended = append(ended, t)
		}
		return t.EndedAt != 0
	})
	slices.SortFunc(live, func(a, b *record.Task) int { return strings.Compare(a.Id, b.Id) })
	slices.SortFunc(ended, func(a, b *record.Task) int {
		return cmp.Or(cmp.Compare(a.EndedAt, b.EndedAt), strings.Compare(a.Id, b.Id))
	})
	return append(live, ended...)
}

// attachTask adds a task to its job, and a live one to its agent too.
func (c *Core) attachTask(t *task) {
	c.taskByID[t.rec.Id] = t
	switch {
	case t.live():
		c.tasks.track(t)
		if t.run != nil {
			t.run.task = t
		} else {
			t.job.summaryOf(t.rec.Instance) // caches the result, while the task is in the processor's cache
		}
		if !t.rec.Ready {
			c.unready = append(c.unready, t)
		}
	default:
		if t.run == nil {
			s := t.job.slot(t.rec.Instance)
			s.attempts = max(s.attempts, t.rec.Attempt)
			if s.last == nil || s.last.rec.EndedAt <= t.rec.EndedAt {
				s.last = t
			}
		}
		c.retention.retainTask(t)
	}
}

func (l *loader) linkEstimates() {
	slices.SortFunc(l.estimates, func(a, b *record.Estimate) int {
		return cmp.Or(cmp.Compare(a.At, b.At), cmp.Compare(a.Runs, b.Runs))
	})
	for _, rec := range l.estimates {
		if j := l.core.jobByKey[rec.Job]; j != nil {
			j.estimates.add(rec)
		}
	}
}

func (l *loader) linkReplies() {
	i := &l.core.requests.idempotency
	l.joinChunks()
	i.order = slices.SortedFunc(maps.Keys(i.replies), func(a, b string) int {
		return cmp.Or(cmp.Compare(i.replies[a].At, i.replies[b].At), cmp.Compare(a, b))
	})
	if len(i.order) > 0 {
		l.core.timers.add(timer{at: i.replies[i.order[0]].At + replyTTL, kind: timerIdempotency})
	}
}

// resume sets the timers of the loaded state, and touches every job.
func (c *Core) resume() {
	c.shiftExpiries(func(createdAt int64) int64 { return min(c.now-createdAt, 0) })
	for _, key := range slices.Sorted(maps.Keys(c.jobByKey)) {
		j := c.jobByKey[key]
		c.trace.job(j, Loading)
		c.quotas.updateReservation(j)
		c.rosters.register(j)
		c.runs.armCronTimer(j)
		c.clampRollout(j.rollout)
		c.jobs.scheduleRevert(j)
		c.runs.moveRuns(j) // the last leader may have left them on their deploy
		c.touch(j)
	}
	c.trace.cluster(Loading)
	c.workflows.resume()
	c.trace.cluster(Loading)
	c.volumes.resume()
	c.jobs.resumeKeptPorts()
	c.holds.resume()
	c.census.resumeSuspects()
	for _, rec := range c.state.stops {
		c.stops.armTimer(rec)
	}
	for _, t := range c.unready { // ready tasks wait for nothing
		if !t.live() {
			continue
		}
		c.trace.task(t, Loading)
		c.clampTask(t)
		c.missing.add(t, c.now)
		c.offers.enqueue(t)
		c.tasks.expireUnreachable(t)
		c.tasks.maybeMarkReady(t)
	}
	c.unready = nil
	c.placer.ResumeClaims()
}
