package oracle

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// scenario applies the random actions of one seed to the model and to the cluster.
type scenario struct {
	model
	cluster           *cluster
	rand              *rand.Rand
	failovers         *rand.Rand // separate, so that the actions of a seed do not depend on how many steps core takes
	sampling          *rand.Rand
	history           []string
	ids               map[*run]string
	launches          map[*item]*launch
	compared          map[*run]string // each run as it was last compared
	postponed         bool            // the cluster has yet to decide something that is due
	resources         map[resourceKey]*resource
	usedSkipTeardowns map[*run]bool

	deploys int

	hasTeardowns  bool
	hasCleanup    bool // its workflow ends with a task with when: ended
	hasRareEvents bool // late updates, and the removal of a workflow
}

const (
	actionsPerSeed       = 18
	actionsWithTeardowns = 32
	// maxDeploys keeps the definitions of all runs in the live state, since the cluster has no history.
	maxDeploys = 10
)

// mismatch is the panic that ends a scenario.
type mismatch string

func failf(format string, args ...any) { panic(mismatch(fmt.Sprintf(format, args...))) }

func must(err error) {
	if err != nil {
		failf("%v", err)
	}
}

func (s *scenario) logf(format string, args ...any) {
	s.history = append(s.history, s.now.Format("01-02 15:04:05 ")+fmt.Sprintf(format, args...))
}

func (r *run) String() string { return fmt.Sprintf("%s#%d", r.job.name, r.number) }

func (s *scenario) begin() {
	var err error
	s.origin, err = time.Parse(time.DateOnly, pick(s, origins...))
	must(err)
	s.now = s.origin.Add(time.Duration(s.rand.IntN(24))*time.Hour + 7*time.Minute)
	s.cluster.reset(s.now)
}

func (s *scenario) playRandomly() {
	actions, limit := s.setUp(), actionsPerSeed
	if s.hasTeardowns || s.hasCleanup {
		limit = actionsWithTeardowns
	}
	for done := 0; done < limit && s.now.Sub(s.origin) < horizon-4*day; {
		before := len(s.history)
		pick(s, actions...)(pick(s, s.jobs...))
		if len(s.history) > before { // else it did not apply
			s.sync()
			s.advanceTime(time.Second)
			done++
		}
	}
	s.compareAll()
	if s.hasRareEvents && s.chance(30) {
		s.removeJob(last(s.jobs))
	}
}

// setUp deploys the jobs, and returns the actions, each as often as its weight. A seed has either a large graph or
// schedules, and leaves out some actions, so that short histories get deep into the others.
func (s *scenario) setUp() (actions []func(*job)) {
	add := func(percent, weight int, action func(*job)) {
		if s.chance(percent) {
			actions = append(actions, slices.Repeat([]func(*job){action}, weight)...)
		}
	}
	create := func(name string, d spec) *job {
		j := newJob(name)
		s.jobs = append(s.jobs, j)
		s.put(j, d)
		return j
	}
	switch kind := pick(s, "graph", "graph", "graph", "schedule", "up", "cron"); kind {
	case "graph":
		d := s.randomSpec(pick(s, 3, 4, 5, 6), false)
		if d.timeout < time.Hour && s.chance(40) { // core would repeat its kills for hours
			s.logf("kills are slow")
			s.slowKills, s.cluster.slowKills = true, true
		}
		if t := &d.tasks[len(d.tasks)-1]; t.needs != nil && !t.isTeardown() && s.chance(50) {
			t.when, s.hasCleanup = ended, true
			add(100, 8, s.rerun)
		}
		create("flow", d)
	case "schedule":
		create("flow", s.randomSpec(pick(s, 1, 2, 3), true))
	default:
		up, down := s.randomSpec(1, true), s.randomSpec(1, true)
		if kind == "cron" {
			up.tasks, up.timeout = []taskSpec{{name: "a"}}, 0
		}
		down.after, down.afterInterval = create(kind, up), pick(s, "same", "same", "latest")
		create("flow", down)
	}
	add(100, 24, s.succeedItem)
	add(90, pick(s, 5, 16), s.failItem)
	add(100, 4, s.start)
	add(100, 1, s.wait)
	add(40, 2, s.cancelItem)
	add(40, 2, s.cancelRun)
	add(80, 5, s.rerun)
	add(60, 5, s.markTasks)
	add(50, pick(s, 1, 4), s.redeploy)
	add(40, 4, s.togglePause)
	add(40, 1, s.outage)
	add(40, 1, s.failOver)
	if s.hasTeardowns {
		add(60, 4, s.rerun)
		add(50, 3, s.cancelRun)
		add(30, 3, s.redeploy)
		add(50, 3, s.wait)
	}
	if s.jobs[0].spec.schedule != nil {
		add(100, 6, s.wait)
		add(60, 3, s.backfill)
		add(50, 2, s.changeSchedule)
	}
	return actions
}

// sync lets the model and the cluster quiesce, with failovers between any two steps, and compares them.
func (s *scenario) sync() {
	s.cluster.quiesce(func() {
		if s.failovers.IntN(50) == 0 {
			s.history[len(s.history)-1] += " (failover)"
			s.cluster.failOver()
		}
	})
	s.postponed = false
	s.quiesce()
	s.compareChanges()
	if s.postponed {
		s.now = s.now.Add(time.Second)
		s.cluster.advanceTo(s.now)
		s.sync()
	}
}

func (s *scenario) advanceTime(d time.Duration) {
	end := s.now.Add(d)
	for {
		next := s.nextEvent(end.Add(time.Second))
		if next.After(end) {
			break
		}
		s.now = next
		s.cluster.advanceTo(next)
		s.sync()
	}
	if !end.Before(s.now) { // else sync has waited beyond it
		s.now = end
		s.cluster.advanceTo(end)
	}
}

func (s *scenario) randomDuration(j *job) time.Duration {
	if j.spec.schedule == nil {
		return pick(s, 4*time.Minute, 11*time.Minute, max(j.spec.timeout, time.Minute))
	}
	return pick(s, 11*time.Minute, 5*time.Hour, 9*time.Hour, 14*time.Hour, 25*time.Hour)
}

func (s *scenario) wait(j *job) {
	if j.spec.schedule == nil && len(j.unfinished()) == 0 {
		return
	}
	d := s.randomDuration(j)
	s.logf("wait %s", d)
	s.advanceTime(d)
}

func (s *scenario) outage(j *job) { s.goDown(2 * s.randomDuration(j)) }

func (s *scenario) goDown(d time.Duration) {
	s.logf("outage of %s", d)
	s.now = s.now.Add(d)
	s.cluster.now = s.now.UnixMilli()
	s.cluster.failOver()
}

func (s *scenario) failOver(*job) {
	s.logf("failover")
	s.cluster.failOver()
	s.sync()
	s.compareAll()
}

func (s *scenario) put(j *job, d spec) {
	s.logf("deploy %s%s", j.name, d)
	if d.isValid() {
		s.deploy(j, d)
		s.deploys++
	}
	s.send(d.isValid(), "PUT", j.name, j.file(d), nil)
}

func (s *scenario) redeploy(j *job) {
	if d := j.spec; !j.isCron && s.deploys < maxDeploys {
		d.tasks = s.changeTasks(d.tasks)
		s.put(j, d)
	}
}

func (s *scenario) changeSchedule(j *job) {
	d, old, next := j.spec, j.spec.schedule, s.randomSchedule()
	d.schedule = pick(s, next, &schedule{old.minute, old.hours, next.zone},
		&schedule{next.minute, next.hours, old.zone})
	if d.schedule.cron() != old.cron() || d.schedule.zone != old.zone {
		s.put(j, d)
	}
}

func (s *scenario) togglePause(j *job) {
	if j.isCron || !j.paused && s.chance(50) {
		return
	}
	verb := "pause"
	if j.paused {
		verb = "resume"
		s.catchUp(j)
	}
	j.paused = !j.paused
	s.logf("%s %s", verb, j.name)
	must(s.cluster.request("POST", j.name+"/"+verb, nil, nil))
}

func (s *scenario) post(accepted bool, path string, body, out any) {
	s.send(accepted, "POST", path, body, out)
}

// send sends a request that the model has accepted or rejected.
func (s *scenario) send(accepted bool, method, path string, body, out any) {
	switch err := s.cluster.request(method, path, body, out); {
	case accepted && err != nil:
		failf("the model accepts the request, but the API responds with %v", err)
	case !accepted && err == nil:
		failf("the model rejects the request, but the API accepts it")
	case !accepted:
		s.history[len(s.history)-1] += " (rejected)"
	}
}

func (s *scenario) start(j *job) {
	if (j.paused || len(j.unfinished()) > 0) && s.chance(80) {
		return
	}
	s.logf("run %s", j.name)
	mode, body := fmt.Sprint("m", len(j.runs)), object{}
	if !j.isCron {
		body["parameters"] = values{"mode": mode}
	}
	s.post(s.startManual(j, mode), j.name+"/runs", object{"runs": []object{body}}, nil)
}

// randomRun returns a run that spans no more than one interval, most often the newest one, or nil.
func (s *scenario) randomRun(j *job) *run {
	runs := filter(j.runs, func(r *run) bool { return r.state != missed || len(j.endingWithin(r.start, r.end)) == 1 })
	return pick(s, last(runs), pick(s, runs...))
}

func (s *scenario) rerun(j *job) {
	old := s.randomRun(j)
	if old == nil || old.state == active && s.chance(85) {
		return
	}
	if j.isCron {
		s.rerunCron(old)
		return
	}
	from, plan, ignoreAfter := pick(s, "", "", pick(s, j.spec.tasks...).name), s.chance(20),
		j.spec.after != nil && s.chance(30)
	if s.hasTeardowns && s.chance(20) {
		from = pick(s, filter(j.spec.tasks, taskSpec.isTeardown)...).name
	}
	choice := s.randomChoice()
	s.logf("rerun %s%s", old, fields("from", from, "plan", plan, "ignore-after", ignoreAfter, "after-cleanup", choice))
	body := object{"runs": []string{s.ids[old]}, "plan": plan, "after_cleanup": choice}
	if from != "" {
		body["from"] = []string{from}
	}
	if ignoreAfter {
		body["ignore_after"] = true
	}
	var resp page[apiRerun]
	r := s.planRerun(old, from, choice)
	accepted := r != nil && (plan || r.mayStart())
	s.post(accepted, j.name+"/rerun", body, &resp)
	if !accepted {
		return
	}
	s.comparePreview(r, resp.Items[0])
	if !plan {
		r.ignoreAfter = r.ignoreAfter || ignoreAfter
		s.startRerun(r)
	}
}

// randomChoice returns an after_cleanup, which may be empty.
func (s *scenario) randomChoice() string { return pick(s, "", "", "keep", "repeat") }

func (s *scenario) rerunCron(old *run) {
	s.logf("rerun %s", old)
	r := old.job.newRun(old.interval)
	latest := s.latestOfChain(old)
	isRepaired := latest != old && latest.state == succeeded
	accepted := hasEnded(latest.state) && !isRepaired && s.request(r)
	if accepted {
		r.rerunOf, latest.rerun = latest, r
	}
	s.post(accepted, old.job.name+"/runs", object{"runs": []object{{"rerun_of": s.ids[old]}}}, nil)
}

// markTasks marks a task of a run, or two in a row. It prefers failed and skipped tasks.
func (s *scenario) markTasks(j *job) {
	r := s.randomRun(j)
	if r == nil || j.isCron {
		return
	}
	tasks := filter(r.tasks, func(t *task) bool {
		return t.state == failed || t.state == skipped && s.chance(70) || s.chance(12)
	})
	s.rand.Shuffle(len(tasks), func(a, b int) { tasks[a], tasks[b] = tasks[b], tasks[a] })
	for _, t := range tasks[:min(len(tasks), pick(s, 1, 2))] {
		s.markTask(r, t.name, s.randomValues(r, t))
	}
}

func (s *scenario) markTask(r *run, name string, v values) {
	choice := s.randomChoice()
	s.logf("mark %s %s with %v%s", r, name, v, fields("after-cleanup", choice))
	body := object{"values": v, "after_cleanup": choice}
	s.post(s.mark(r, name, v, choice), s.path(r)+"/tasks/"+name+"/succeed", body, nil)
	s.sync()
}

func (s *scenario) backfill(j *job) {
	if j.isCron {
		return
	}
	from := s.now.Truncate(time.Hour).Add(-time.Duration(s.rand.IntN(120)) * 30 * time.Minute)
	b := &backfill{from: from, to: from.Add(pick(s, day/2, day, 3*day/2)), limit: pick(s, 1, 2), again: s.chance(40)}
	plan, ignoreAfter := j.paused || s.chance(25), j.spec.after != nil && s.chance(30)
	s.logf("backfill %s %s%s", j.name, interval{b.from, b.to}.span(),
		fields("limit", b.limit, "again", b.again, "plan", plan, "ignore-after", ignoreAfter))
	var resp struct{ Intervals []apiInterval }
	body := object{
		"from": b.from, "to": b.to, "limit": b.limit, "again": b.again, "plan": plan, "ignore_after": ignoreAfter,
	}
	intervals := s.planBackfill(j, b)
	s.post(true, j.name+"/backfill", body, &resp)
	expect("intervals of the backfill", showIntervals(intervals), resp.Intervals)
	if plan {
		return
	}
	for _, i := range intervals {
		r := j.newRun(i)
		r.backfill, r.ignoreAfter = b, ignoreAfter
		j.add(r)
	}
}
