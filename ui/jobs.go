package ui

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

const jobRoute = "/ui/jobs/{team}/{stage}/{name}"

// The page of a job lists this many live tasks at a time, and its latest runs and failures.
const (
	tasksPerPage     = 500
	maxRunsShown     = 20
	maxFailuresShown = 5
)

// jobPage shows one job and what it runs.
type jobPage struct {
	*api.Job
	Path    string
	Tasks   list[api.Task] // live tasks, in the order of compareTasks
	Failed  list[api.Task] // latest failures, newest first
	Deploys list[deployChanges]
	Runs    list[api.Run]
	Flow    *workflowGrid // of a workflow
	Past    *jobUsage     // nil for a workflow, whose tasks are jobs of their own
	usages
	workflowOverview
	Source jobSource
	*causes
	Problems []problem // apart from a quarantine

	Parameters map[string]map[string]string // of the runs in Failed, by ID
}

// deployChanges is a deploy with the fields of the spec that it changed.
type deployChanges struct {
	*api.Deploy
	Changes []string
}

// Service reports whether the job is a service, which has instances instead of runs.
func (j *jobPage) Service() bool { return j.Kind == api.KindService }

// Deploying returns the deploy in progress, or nil.
func (j *jobPage) Deploying() *api.Deploy {
	if d := j.LatestDeploy; d != nil && d.EndedAt == nil {
		return d
	}
	return nil
}

func (s *Server) addJobPages() {
	s.addPage("/ui/jobs", "jobs", func(v *visit) (string, any, error) { return v.loadJobList() })
	s.addPage(jobRoute, "job", func(v *visit) (string, any, error) { return v.loadJob() })
	s.addPage(jobRoute+"/deploys", "deploys", (*visit).loadDeployList)
	s.router.HandleFunc(jobRoute+"/usage.csv", s.serveUsageCSV).Methods(http.MethodGet)
	s.router.HandleFunc(jobRoute+"/star", s.toggleStar).Methods(http.MethodPost)
}

func (v *visit) loadJob() (string, any, error) {
	j := &jobPage{Path: pathOf("ui/jobs", v.job())}
	var err error
	j.Job, err = v.Job(v.ctx(), v.job())
	if err != nil {
		return "", nil, err
	}
	j.Tasks, err = readPage(v, "tasks", tasksPerPage, v.taskReader(client.TaskFilter{Job: v.job()}))
	if err != nil {
		return "", nil, err
	}
	slices.SortStableFunc(j.Tasks.Listed, compareTasks)
	j.Failed, err = v.lastFailures()
	if err != nil {
		return "", nil, err
	}
	j.Parameters = v.runParameters(j.Failed.Listed)
	j.usages = v.loadUsage(client.UsageFilter{Job: v.job()})
	j.Deploys, err = v.latestDeploys()
	if err != nil {
		return "", nil, err
	}
	j.Source = loadJobSource(v)
	j.workflowOverview, err = loadWorkflowOverview(v, j.Job)
	if err != nil {
		return "", nil, err
	}
	j.Past = v.loadJobUsage(j.Job)
	if j.Kind == api.KindWorkflow {
		j.Flow, err = v.loadWorkflowGrid(j.Job, j.allGaps)
		if err != nil {
			return "", nil, err
		}
	} else if !j.Service() {
		all := nextStep{"All runs", j.Path + "/runs"}
		j.Runs, err = readFirst(maxRunsShown, all, v.runReader(client.RunFilter{}, j.CreatedAt))
		if err != nil {
			return "", nil, err
		}
	}
	j.explainProblems()
	return v.job(), j, nil
}

// explainProblems puts the job's problems at the top of the page, and notes the messages that they stand for.
func (j *jobPage) explainProblems() {
	attention := withoutQuarantines(j.Attention)
	j.Problems, j.causes = problemsOf(attention), &causes{}
	tasks := slices.Concat(j.Tasks.Listed, j.Failed.Listed)
	for _, a := range attention {
		j.add(a.Headline(), a.Message)
		if i := slices.IndexFunc(tasks, func(t api.Task) bool { return t.ID == a.Task }); i >= 0 {
			j.add(notServingReason(tasks[i]))
		}
		if d := j.LatestDeploy; d != nil && d.Number == a.Deploy {
			j.add(d.Diagnosis.Cause, d.Reason)
		}
		if i := slices.IndexFunc(j.Runs.Listed, func(r api.Run) bool { return r.ID == a.Run }); i >= 0 {
			j.add(j.Runs.Listed[i].Reason)
		}
	}
	for i := range j.Pending {
		p, ok := pendingProblem(&j.Pending[i])
		if !ok {
			continue
		}
		if !j.IsShown(p.Cause) {
			j.Problems = append(j.Problems, p)
		}
		j.add(p.Cause, j.Pending[i].Summary)
	}
}

// InstanceCount returns how many instances have tasks. During a deploy, an instance may have two.
func (j *jobPage) InstanceCount() int {
	instances := map[int]bool{}
	for _, t := range j.Tasks.Listed {
		instances[instanceOf(t)] = true
	}
	return len(instances)
}

// StoppingCount returns how many of the listed tasks are being stopped.
func (j *jobPage) StoppingCount() (n int) {
	for _, t := range j.Tasks.Listed {
		if t.Stopping != "" {
			n++
		}
	}
	return n
}

// compareTasks orders tasks by instance, and puts those that are being stopped last.
func compareTasks(a, b api.Task) int {
	switch aStops, bStops := a.Stopping != "", b.Stopping != ""; {
	case aStops == bStops:
		return instanceOf(a) - instanceOf(b)
	case aStops:
		return 1
	}
	return -1
}

// diffDeploys returns a job's deploys, newest first, with the spec fields that each changed, as far as the specs are
// retained.
func (v *visit) diffDeploys(deploys []api.Deploy) ([]deployChanges, error) {
	all := make([]deployChanges, len(deploys))
	withSpec := map[uint32]*api.Deploy{}
	for i := range slices.Backward(deploys) {
		d, err := v.Deploy(v.ctx(), deploys[i].Job, deploys[i].Number)
		if err != nil && !isNotFound(err) {
			return nil, err
		}
		all[i].Deploy = &deploys[i]
		if err != nil || d.Spec == nil {
			continue
		}
		withSpec[d.Number] = d
		if before := withSpec[d.From]; before != nil {
			for _, c := range api.DiffDeploys(*before, *d) {
				all[i].Changes = append(all[i].Changes, c.Field)
			}
		}
	}
	return all, nil
}

// taskReader reads the tasks that a filter selects.
func (v *visit) taskReader(f client.TaskFilter) pageReader[api.Task] {
	return func(cursor string, limit int) (*api.Page[api.Task], error) {
		f.Cursor, f.Limit = cursor, limit
		return v.Client.Tasks(v.ctx(), f)
	}
}

// lastFailures returns the job's newest failed tasks.
func (v *visit) lastFailures() (l list[api.Task], err error) {
	var tasks []api.Task
	isAll := true
	for _, state := range []string{"failed", "lost"} { // a task that could not be started is lost
		filter := client.TaskFilter{Job: v.job(), Ended: true, State: state}
		some, isAllOfState, err := readSample(tasksPerPage, v.taskReader(filter))
		if err != nil {
			return l, err
		}
		tasks, isAll = append(tasks, some...), isAll && isAllOfState
	}
	tasks = slices.DeleteFunc(tasks, func(t api.Task) bool { return !t.Failed() })
	slices.SortStableFunc(tasks, func(a, b api.Task) int { return b.EndedAt.Compare(*a.EndedAt) })
	l.Listed = tasks[:min(len(tasks), maxFailuresShown)]
	if len(tasks) > maxFailuresShown || !isAll {
		query := url.Values{"job": {v.job()}, "state": {"failed"}}
		l.Links = []nextStep{{"All failures", "/ui/history?" + query.Encode()}}
	}
	return l, nil
}

// runParameters returns the parameters of the tasks' runs by ID, as far as the runs are kept.
func (v *visit) runParameters(tasks []api.Task) map[string]map[string]string {
	byRun := map[string]map[string]string{}
	for _, t := range tasks {
		if t.Run == "" {
			continue
		}
		if r, err := v.Run(v.ctx(), t.Job, t.Run); err == nil {
			byRun[t.Run] = r.Parameters
		}
	}
	return byRun
}

// notServingReason returns why a task is not serving, if that is known.
func notServingReason(t api.Task) string { return cmp.Or(t.Check, t.ReadyCheck, t.Message) }

// problemGroup is a set of tasks that are not serving for the same reason.
type problemGroup struct {
	Why   string
	Tasks []api.Task // the first few
	More  int
}

// Troubled returns the tasks that are not serving, grouped by reason. It leaves out tasks without a known
// reason, and reasons that the page has already given. It limits the number of reasons.
func (j *jobPage) Troubled() (all []problemGroup) {
	for _, t := range j.Tasks.Listed {
		reason := notServingReason(t)
		if t.Ready || t.Stopping != "" || reason == "" || j.IsShown(reason) {
			continue
		}
		i := slices.IndexFunc(all, func(other problemGroup) bool { return other.Why == reason })
		switch {
		case i < 0 && len(all) < 3:
			all = append(all, problemGroup{Why: reason, Tasks: []api.Task{t}})
		case i >= 0 && len(all[i].Tasks) < 5:
			all[i].Tasks = append(all[i].Tasks, t)
		case i >= 0:
			all[i].More++
		}
	}
	return all
}

func instanceOf(t api.Task) int {
	if t.Instance == nil {
		return 0
	}
	return *t.Instance
}
