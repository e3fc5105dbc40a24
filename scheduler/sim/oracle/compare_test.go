package oracle

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// This file compares the model with the launched tasks and with the API, whose JSON it decodes with its own types.

type page[T any] struct{ Items []T }

type apiInterval struct {
	Start, End time.Time
	Date, Zone string
}

type apiRun struct {
	ID, State string
	RerunOf   string `json:"rerun_of"`
	Interval  apiInterval
	StartedAt *time.Time `json:"started_at"`
	Tasks     []apiTask
}

type apiTask struct {
	Name, State string
	MarkedBy    string `json:"marked_by"`
	Values      values
	Items       counts
	Earlier     string
}

type counts struct{ Total, Succeeded, Failed, Cancelled int }

type apiItem struct {
	Number      int
	Name, State string
}

type apiRerun struct {
	preview
	Run string
}

func expect(label string, model, product any) {
	if want, got := fmt.Sprintf("%+v", model), fmt.Sprintf("%+v", product); want != got {
		failf("%s:\n  model:   %s\n  product: %s", label, want, got)
	}
}

func (i interval) span() string {
	return i.start.UTC().Format("01-02T15:04") + ".." + i.end.UTC().Format("01-02T15:04")
}

func (i interval) show() apiInterval {
	return apiInterval{i.start, i.end, i.date(), i.start.Location().String()}
}

func showIntervals(all []interval) (shown []apiInterval) {
	for _, i := range all {
		shown = append(shown, i.show())
	}
	return shown
}

func (i apiInterval) String() string {
	if i.End.IsZero() {
		return ""
	}
	return interval{i.Start, i.End}.span() + " (" + i.Date + " " + i.Zone + ")"
}

func (r apiRun) String() string {
	words := []string{r.State, r.Interval.String()}
	for _, t := range r.Tasks {
		words = append(words, t.Name+"="+t.State)
		if t.MarkedBy != "" {
			words = append(words, "(marked)")
		}
	}
	return strings.Join(words, " ")
}

func (r *run) show() apiRun {
	shown := apiRun{State: r.state}
	if r.job.isCron {
		return shown
	}
	shown.Interval = r.interval.show()
	for _, defined := range r.spec.tasks {
		t := r.task(defined.name)
		task := apiTask{Name: t.name, State: t.state}
		if t.state == waiting && r.skipTeardowns {
			task.State = cancelled
		}
		if t.marked {
			task.MarkedBy = "user"
		}
		shown.Tasks = append(shown.Tasks, task)
	}
	return shown
}

func (j *job) runsPath() string {
	if j.isCron {
		return j.name + "/runs"
	}
	return j.name + "/workflow-runs"
}

func (s *scenario) path(r *run) string { return r.job.runsPath() + "/" + s.ids[r] }

// compareChanges compares the tasks in Mesos, and the runs that have changed in the model. Reads take most of
// the time, so it samples the changes of unfinished runs.
func (s *scenario) compareChanges() {
	var finished []*run
	for _, j := range filter(s.jobs, (*job).exists) {
		s.identifyRuns(j)
		s.compareAttention(j)
		for _, r := range j.runs {
			if hasEnded(r.state) && strings.HasPrefix(s.compared[r], r.state) {
				continue
			}
			if now := r.show().String(); now != s.compared[r] {
				s.compared[r] = now
				s.logf("    %s is %s", r, now)
				if hasEnded(r.state) || *everyChange || s.sampling.IntN(4) == 0 {
					s.compareDetails(r)
				}
				if hasEnded(r.state) {
					finished = append(finished, r)
				}
			}
		}
	}
	fresh := s.cluster.takeLaunches()
	s.compareLaunches(fresh)
	s.checkResources(fresh, finished)
}

func (s *scenario) compareAttention(j *job) {
	var want, got []string
	for t := range j.attention {
		want = append(want, s.ids[t.firstRun]+" "+t.name)
	}
	for _, t := range s.cluster.View().Job(jobPrefix + j.name).GetResults().GetFailedTeardowns() {
		got = append(got, t.FirstRun+" "+t.Task)
	}
	slices.Sort(want)
	slices.Sort(got)
	expect("teardowns of "+j.name+" that need attention", want, got)
}

// identifyRuns finds the IDs of the model's new runs.
func (s *scenario) identifyRuns(j *job) {
	created := filter(j.runsByInterval(), func(r *run) bool { return s.ids[r] == "" })
	ids := filter(s.cluster.runIDs(j.name), func(id string) bool {
		return !some(j.runs, func(r *run) bool { return s.ids[r] == id })
	})
	if len(ids) != len(created) {
		var want []apiRun
		for _, r := range created {
			want = append(want, r.show())
		}
		got := make([]apiRun, len(ids))
		for n, id := range ids {
			s.cluster.get(j.runsPath()+"/"+id, &got[n])
		}
		expect("new runs of "+j.name, want, got)
	}
	for n, r := range created {
		s.ids[r] = ids[n]
	}
}

func (s *scenario) compareRun(r *run, got apiRun) {
	slices.SortFunc(got.Tasks, func(a, b apiTask) int { return cmp.Compare(a.Name, b.Name) })
	expect("run "+r.String(), r.show(), got)
	expect("run that "+r.String()+" repeats", s.ids[r.rerunOf], got.RerunOf)
	for _, shown := range got.Tasks {
		if t := r.task(shown.Name); t.hasOwnItems() {
			want := counts{len(t.items), t.count(succeeded), t.count(failed), t.count(cancelled)}
			expect("item counts of "+r.String()+" "+t.name, want, shown.Items)
		}
	}
}

func (t *task) hasOwnItems() bool { return t.isMapped() && len(t.items) > 0 && !t.marked }

func (s *scenario) compareDetails(r *run) {
	var got apiRun
	s.cluster.get(s.path(r), &got)
	s.compareRun(r, got)
	if r.job.removed && (hasEnded(r.state) || len(r.teardowns()) == 0) { // its child runs may be gone
		return
	}
	for _, shown := range got.Tasks {
		t := r.task(shown.Name)
		if t.state == succeeded && !maps.Equal(t.values, shown.Values) {
			expect("values of "+r.String()+" "+t.name, t.values, shown.Values)
		}
		if t.hasOwnItems() && (hasEnded(r.state) || !hasEnded(t.state)) {
			s.compareItems(r, t)
		}
	}
}

func (s *scenario) compareItems(r *run, t *task) {
	var got page[apiItem]
	s.cluster.get(s.path(r)+"/tasks/"+t.name+"/items", &got)
	slices.SortFunc(got.Items, func(a, b apiItem) int { return a.Number - b.Number })
	var want []apiItem
	for n, i := range t.items {
		want = append(want, apiItem{n + 1, i.text, i.state})
	}
	expect("items of "+r.String()+" "+t.name, want, got.Items)
}

// compareAll compares the lists of runs and of gaps.
func (s *scenario) compareAll() {
	for _, j := range filter(s.jobs, (*job).exists) {
		var runs page[apiRun]
		s.cluster.get(j.runsPath()+"?limit=100", &runs)
		expect("number of runs of "+j.name, len(j.runs), len(runs.Items))
		for _, r := range j.runs {
			s.compareRun(r, first(runs.Items, func(got apiRun) bool { return got.ID == s.ids[r] }))
		}
		s.compareGaps(j)
	}
}

func (s *scenario) compareGaps(j *job) {
	if !j.isCron && j.spec.schedule != nil {
		var gaps page[apiInterval]
		s.cluster.get(j.name+"/gaps", &gaps)
		expect("gaps of "+j.name, showIntervals(j.gaps()), gaps.Items)
	}
}

func (s *scenario) comparePreview(r *run, got apiRerun) {
	slices.Sort(got.Tasks)
	slices.Sort(got.Keeps)
	slices.Sort(got.Skips)
	expect("preview", apiRerun{r.preview(), s.ids[r.rerunOf]}, got)
}

// compareLaunches checks that each running item has one task, always the same, and that there was no other launch.
func (s *scenario) compareLaunches(launches []*launch) {
	fresh := map[itemKey]*launch{}
	for _, l := range launches {
		if fresh[l.part] != nil {
			failf("%+v was launched twice", l.part)
		}
		fresh[l.part] = l
	}
	live := 0
	for _, j := range s.jobs {
		for _, i := range j.runningItems() {
			if live++; s.launches[i.item] == nil {
				p := itemKey{jobPrefix + j.name, s.ids[i.run], i.task.name, i.number}
				if fresh[p] == nil {
					failf("%s was not launched", i)
				}
				s.launches[i.item] = fresh[p]
				expect("parameters of "+i.String(), i.parameters(), fresh[p].Parameters)
				s.compareVariables(i, fresh[p])
				s.writeEarly(i)
				delete(fresh, p)
			}
			l := s.launches[i.item]
			if killed := l.killedAt != 0 || s.cluster.live[l.Task] == nil; killed != i.item.stopping {
				expect(i.String()+" was killed", i.item.stopping, killed)
			}
		}
	}
	if len(fresh) > 0 {
		failf("unexpected launches: %+v", slices.Collect(maps.Keys(fresh)))
	}
	expect("number of tasks in Mesos", live, len(s.cluster.live))
}

const (
	outcomeVariable     = "PERIGEE_WORKFLOW_OUTCOME"
	failedTasksVariable = "PERIGEE_FAILED_TASKS"
)

// expectedOutcome returns got if the rules allow it. An item may or may not be told of other tasks that end at the
// moment at which it starts.
func (i runningItem) expectedOutcome(got outcome) outcome {
	before, after := i.item.earliestOutcome, i.run.outcome()
	contains := func(all, names []string) bool {
		return !some(names, func(name string) bool { return !slices.Contains(all, name) })
	}
	isBetween := contains(got.failedTasks, before.failedTasks) && contains(after.failedTasks, got.failedTasks)
	if isBetween && (got.name == before.name || got.name == after.name) {
		return got
	}
	return after
}

func (s *scenario) compareVariables(i runningItem, l *launch) {
	if i.run.job.isCron {
		return
	}
	want := values{"PERIGEE_WORKFLOW": jobPrefix + i.run.job.name, "PERIGEE_WORKFLOW_RUN": s.ids[i.run.firstOfChain()]}
	digest := sha256.Sum256([]byte(want["PERIGEE_WORKFLOW"]))
	want["PERIGEE_WORKFLOW_UID"] = fmt.Sprintf("%s-%x", strings.ToLower(want["PERIGEE_WORKFLOW_RUN"]), digest[:5])
	if i.run.rerunOf != nil {
		want["PERIGEE_WORKFLOW_RERUN"] = s.ids[i.run]
	}
	got := l.Variables("/sandbox")
	maps.DeleteFunc(got, func(name, _ string) bool {
		return !strings.HasPrefix(name, "PERIGEE_WORKFLOW") && name != failedTasksVariable
	})
	if i.task.isHandler() || i.task.isTeardown() {
		o := i.expectedOutcome(outcome{got[outcomeVariable], strings.Fields(got[failedTasksVariable])})
		want[outcomeVariable] = o.name
		want[failedTasksVariable] = strings.Join(o.failedTasks, " ")
	}
	expect("variables of "+i.String(), want, got)
}

// itemKey identifies the item that a task was launched for.
type itemKey struct {
	Workflow, Run, Task string
	Item                int
}

func (c *cluster) itemKeyOf(l *launch) itemKey {
	if p := c.View().Run(l.Job, l.Run).GetParent(); p != nil {
		return itemKey{p.Job, p.Run, p.Task, int(p.Item)}
	}
	return itemKey{l.Job, l.Run, "a", 0} // of a cron job
}

func (i runningItem) parameters() values {
	if i.run.job.isCron {
		return nil
	}
	v := values{"mode": i.run.mode}
	if i.task.literal != "" {
		v["literal"] = i.task.literal
	}
	if i.task.takes != "" {
		v["in"] = i.task.input
	}
	if i.task.isMapped() {
		v["item"] = i.item.text
	}
	if r := i.run; !r.end.IsZero() {
		v["start"], v["end"], v["date"] = r.start.Format(time.RFC3339),
			r.end.In(r.start.Location()).Format(time.RFC3339), r.date()
	}
	return v
}
