package ui

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/english"
)

const jobRoute = "/ui/jobs/{team}/{stage}/{name}"

// jobList is a page of the list of jobs, with the filters in its address.
type jobList struct {
	Jobs                           []api.Job
	Starred                        []api.Job // always shown first, regardless of filters
	Next                           string
	Team, Stage, Name, Kind, State string
}

// States returns the states that the list can be filtered by.
func (*jobList) States() []string { return api.JobStatuses() }

// jobPage shows one job and what it runs.
type jobPage struct {
	*api.Job
	Path    string
	Tasks   []api.Task // live tasks, sorted by instance
	Failed  []api.Task // latest failures, newest first
	Deploys []deployChanges
	Runs    []api.Run
	Flow    *workflowGrid // of a workflow
	Past    *jobUsage     // nil for a workflow, whose tasks are jobs of their own
	usages
	workflowOverview
	Source jobSource

	Parameters map[string]map[string]string // of the runs in Failed, by ID
}

// Problems returns what needs attention, apart from a quarantine.
func (j *jobPage) Problems() []api.Attention { return withoutQuarantines(j.Attention) }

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
	s.addPage("/ui/jobs", "jobs", func(v *visit) (string, any, error) {
		l := &jobList{
			Team:  v.query("team"),
			Stage: v.query("stage"),
			Name:  v.query("name"),
			Kind:  v.query("kind"),
			State: v.query("state"),
		}
		f := client.JobFilter{
			Team: l.Team, Stage: l.Stage, Kind: api.Kind(l.Kind), Limit: 100, Cursor: v.query("cursor"),
		}
		f.Status = l.State
		if l.State == "attention" {
			f.Status, f.Attention = "", true
		}
		f.Name = l.Name
		if l.Name != "" && !strings.ContainsAny(l.Name, "*?[") {
			f.Name = "*" + l.Name + "*"
		}
		page, err := v.Jobs(v.ctx(), hideTaskJobs(f))
		if err != nil {
			return "", nil, err
		}
		l.Jobs, l.Next = page.Items, page.Next
		if v.r.URL.RawQuery == "" {
			for _, name := range v.starred() {
				if j, err := v.Job(v.ctx(), name); err == nil { // otherwise, the job was removed
					l.Starred = append(l.Starred, *j)
				}
			}
		}
		return "Jobs", l, nil
	})
	s.addPage(jobRoute, "job", func(v *visit) (string, any, error) { return v.loadJob() })
	s.addActions(jobRoute, jobActions()...)
	s.addActions("/ui/jobs", bulkJobActions()...)
	s.router.HandleFunc(jobRoute+"/star", s.toggleStar).Methods(http.MethodPost)
}

func (v *visit) loadJob() (string, any, error) {
	j := &jobPage{Path: pathOf("ui/jobs", v.job())}
	var err error
	j.Job, err = v.Job(v.ctx(), v.job())
	if err != nil {
		return "", nil, err
	}
	tasks, err := v.Client.Tasks(v.ctx(), client.TaskFilter{Job: v.job(), Limit: 500})
	if err != nil {
		return "", nil, err
	}
	j.Tasks = tasks.Items
	slices.SortStableFunc(j.Tasks, func(a, b api.Task) int { return instanceOf(a) - instanceOf(b) })
	j.Failed, err = v.lastFailures()
	if err != nil {
		return "", nil, err
	}
	j.Parameters = v.runParameters(j.Failed)
	j.usages = v.loadUsage(client.UsageFilter{Job: v.job()})
	deploys, err := v.Deploys(v.ctx(), v.job(), 10, "")
	if err != nil {
		return "", nil, err
	}
	j.Deploys, err = v.diffDeploys(deploys.Items)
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
		j.Flow, err = v.loadWorkflowGrid(j.Spec)
		if err != nil {
			return "", nil, err
		}
	} else if !j.Service() {
		runs, err := v.RunsAndPast(v.ctx(), v.job(), client.RunFilter{Limit: 20}, j.CreatedAt)
		if err != nil {
			return "", nil, err
		}
		j.Runs = runs.Items
	}
	return v.job(), j, nil
}

// diffDeploys returns a job's deploys, newest first, with the spec fields that each changed, as far as the specs are
// retained.
func (v *visit) diffDeploys(deploys []api.Deploy) ([]deployChanges, error) {
	all := make([]deployChanges, len(deploys))
	specs := map[uint32]*api.Spec{}
	for i := range slices.Backward(deploys) {
		d, err := v.Deploy(v.ctx(), deploys[i].Job, deploys[i].Number)
		if err != nil && !isNotFound(err) {
			return nil, err
		}
		all[i].Deploy = &deploys[i]
		if err != nil || d.Spec == nil {
			continue
		}
		specs[d.Number] = d.Spec
		if before := specs[d.From]; before != nil {
			for _, c := range api.Diff(*before, *d.Spec) {
				all[i].Changes = append(all[i].Changes, c.Field)
			}
		}
	}
	return all, nil
}

// lastFailures returns the job's newest failed tasks.
func (v *visit) lastFailures() ([]api.Task, error) {
	first, err := v.Client.Tasks(v.ctx(), client.TaskFilter{Job: v.job(), Ended: true, Limit: 500})
	if err != nil {
		return nil, err
	}
	tasks := first.Items
	if first.Next != "" { // in a large build, failures may be on any page
		filter := client.TaskFilter{Job: v.job(), Ended: true, State: "failed", Limit: 500, Cursor: first.Next}
		rest, err := v.Client.Tasks(v.ctx(), filter)
		if err != nil {
			return nil, err
		}
		tasks = append(tasks, rest.Items...)
	}
	tasks = slices.DeleteFunc(tasks, func(t api.Task) bool { return !t.Failed() })
	slices.SortStableFunc(tasks, func(a, b api.Task) int { return b.EndedAt.Compare(*a.EndedAt) })
	return tasks[:min(len(tasks), 5)], nil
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
// reason, and limits the number of reasons.
func (j *jobPage) Troubled() (all []problemGroup) {
	for _, t := range j.Tasks {
		reason := notServingReason(t)
		if t.Ready || reason == "" {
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

// jobActions returns the actions on a job.
func jobActions() []*action {
	reason := func(*visit) ([]field, error) { return []field{reasonField()}, nil }
	return []*action{
		{name: "scale", operation: "scale-job", label: "Scale", basis: jobBasis,
			explain: "Sets how many instances run. A deploy that names a number changes it again.",
			fields: func(v *visit) ([]field, error) {
				j, err := v.Job(v.ctx(), v.job())
				if err != nil {
					return nil, err
				}
				hint := "Leave it empty to keep the number. Otherwise the old one returns after this time."
				if j.Autoscaling != nil {
					hint = "Autoscaling resumes after this time, by default an hour."
				}
				return []field{{
					Name:     "instances",
					Label:    "Instances",
					Type:     "number",
					Value:    fmt.Sprint(j.Instances),
					Required: true,
				},
					durationField("for", "For", hint)}, nil
			},
			do: func(v *visit, form url.Values) (string, string, error) {
				n, err := formInt(form, "instances", "the number of instances")
				if err != nil {
					return "", "", err
				}
				d, err := formDuration(form, "for")
				if err != nil {
					return "", "", err
				}
				precondition, err := v.jobPrecondition(form)
				if err != nil {
					return "", "", err
				}
				if d == 0 {
					_, err = v.ScaleJob(v.ctx(), v.job(), n, precondition)
				} else {
					_, err = v.ScaleJobFor(v.ctx(), v.job(), n, d, precondition)
				}
				return fmt.Sprintf("%s now has %s.", v.job(), english.Plural(n, "instance", "instances")), "", err
			}},
		{name: "pause", operation: "pause-job", label: "Pause", danger: true, basis: jobBasis,
			explain: "Stops all instances of a service, and starts nothing new until the job is resumed. " +
				"Runs that have started continue, but those of workflows start no further tasks.",
			fields: func(*visit) ([]field, error) {
				return []field{
					reasonField(),
					durationField("for", "For", "Leave it empty to pause until somebody resumes the job."),
				}, nil
			},
			do: func(v *visit, form url.Values) (string, string, error) {
				d, err := formDuration(form, "for")
				if err != nil {
					return "", "", err
				}
				precondition, err := v.jobPrecondition(form)
				if err != nil {
					return "", "", err
				}
				if d == 0 {
					_, err = v.PauseJob(v.ctx(), v.job(), form.Get("reason"), precondition)
				} else {
					_, err = v.PauseJobFor(v.ctx(), v.job(), form.Get("reason"), d, precondition)
				}
				return v.job() + " is paused.", "", err
			}},
		{name: "resume", operation: "resume-job", label: "Resume", basis: jobBasis, explain: "Starts the job again.",
			do: func(v *visit, _ url.Values) (string, string, error) {
				_, err := v.ResumeJob(v.ctx(), v.job(), writeOptions())
				return v.job() + " is resumed.", "", err
			}},
		{name: "bounce", operation: "bounce-job", label: "Restart all", basis: jobBasis,
			explain: "Replaces every instance by a new one of the same spec. " +
				"Each keeps running until its replacement is ready.",
			fields: func(*visit) ([]field, error) {
				return []field{
					{Name: "incremental", Label: "One instance at a time", Type: "checkbox"},
					{Name: "message", Label: "Reason"},
				}, nil
			},
			do: func(v *visit, form url.Values) (string, string, error) {
				d, err := v.Bounce(v.ctx(), v.job(), api.BounceRequest{Incremental: form.Get("incremental") != "",
					DeployNotes: api.DeployNotes{Message: form.Get("message")}}, writeOptions())
				return deployResult(d, err, "All instances are being replaced.")
			}},
		rollbackAction(),
		{name: "skip-health", operation: "skip-health", label: "Ignore health checks", danger: true, basis: jobBasis,
			explain: "Instances count as ready as soon as they run, for a while. Use it when the checks are wrong, " +
				"not the service.",
			fields: func(*visit) ([]field, error) {
				return []field{
					{Name: "for", Label: "For", Value: "1h", Required: true, Help: "Write it as 30m or 2h."},
				}, nil
			},
			do: func(v *visit, form url.Values) (string, string, error) {
				d, err := formDuration(form, "for")
				if err == nil {
					_, err = v.SkipHealth(v.ctx(), v.job(), max(d, time.Minute), writeOptions())
				}
				return "Health checks of " + v.job() + " are ignored.", "", err
			}},
		{name: "heed-health", operation: "heed-health", label: "Restore health checks",
			explain: "Instances have to pass their health checks again.",
			do: func(v *visit, _ url.Values) (string, string, error) {
				_, err := v.HeedHealth(v.ctx(), v.job(), writeOptions())
				return "Health checks of " + v.job() + " count again.", "", err
			}},
		{name: "resume-autoscaling", operation: "resume-autoscaling", label: "Resume autoscaling",
			explain: "Ends the manual scale. The number of instances follows the load again.",
			do: func(v *visit, _ url.Values) (string, string, error) {
				_, err := v.ResumeAutoscaling(v.ctx(), v.job(), writeOptions())
				return v.job() + " is autoscaled again.", "", err
			}},
		{name: "remove", operation: "remove-job", label: "Remove", danger: true, basis: jobBasis,
			explain: "Stops all tasks of the job and deletes it, with its deploys. Its history is retained.",
			fields:  reason,
			do: func(v *visit, form url.Values) (string, string, error) {
				precondition, err := v.jobPrecondition(form)
				if err != nil {
					return "", "", err
				}
				_, err = v.RemoveJobWithReason(v.ctx(), v.job(), form.Get("reason"), precondition)
				return v.job() + " is being removed.", "/ui/jobs", err
			}},
	}
}

// deployResult returns the result of an action that started a deploy, and leads to its page.
func deployResult(d *api.WrittenDeploy, err error, note string) (string, string, error) {
	if err != nil {
		return "", "", err
	}
	return note, pathOf("ui/jobs", d.Deploy.Job, "deploys", d.Deploy.Number), nil
}
