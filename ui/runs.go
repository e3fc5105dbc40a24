package ui

import (
	"maps"
	"net/url"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/english"
)

const runRoute = jobRoute + "/runs/{run}"

// runList is a page of a job's runs.
type runList struct {
	Job, Path string
	Runs      []api.Run
	Next      string
	State     string
	Group     *api.RunGroup  // the selected group, or nil
	Groups    []api.RunGroup // newest first; set if no group is selected
	causes
}

// putFailuresFirst moves the failures of the group from all pages to the top of the first one.
func (l *runList) putFailuresFirst(firstPage bool) {
	l.Runs = slices.DeleteFunc(l.Runs, func(r api.Run) bool {
		return slices.ContainsFunc(l.Group.Failures, func(failed api.Run) bool { return failed.ID == r.ID })
	})
	if firstPage {
		l.Runs = slices.Concat(l.Group.Failures, l.Runs)
	}
}

// LiveOnly reports whether the counts of any listed group may leave out older runs.
func (l *runList) LiveOnly() bool {
	return slices.ContainsFunc(l.Groups, func(g api.RunGroup) bool { return g.LiveOnly })
}

// maxGroupsShown is how many groups a page of runs lists.
const maxGroupsShown = 20

type runPage struct {
	*api.Run
	Path, JobPath string
	Tasks         []api.Task
	*causes
	Problems []problem
}

func (s *Server) addRunPages() {
	s.addPage(jobRoute+"/runs", "runs", func(v *visit) (string, any, error) {
		l := &runList{Job: v.job(), Path: pathOf("ui/jobs", v.job()), State: v.query("state")}
		page, err := v.RunsAndPast(v.ctx(), v.job(), client.RunFilter{State: l.State, Group: v.query("group"),
			Limit: 100, Cursor: v.query("cursor")}, time.Time{})
		if err != nil {
			return "", nil, err
		}
		l.Runs, l.Next = page.Items, page.Next
		if name := v.query("group"); name != "" {
			l.Group, err = v.RunGroup(v.ctx(), v.job(), name)
			if err == nil && l.State == "" {
				l.putFailuresFirst(v.query("cursor") == "")
			}
			return name, l, err
		}
		groups, err := v.RunGroups(v.ctx(), v.job())
		if err != nil {
			return "", nil, err
		}
		l.Groups = groups.Items[:min(len(groups.Items), maxGroupsShown)]
		return "Runs of " + v.job(), l, nil
	})
	s.addPage(runRoute, "run", func(v *visit) (string, any, error) {
		r, err := v.runOrPast(v.job(), v.arg("run"))
		if err != nil {
			return "", nil, err
		}
		if workflowRun := v.loadWorkflowRun(r); workflowRun != nil {
			v.loadRunDetails(workflowRun)
			return r.ID, workflowRun, nil
		}
		p := &runPage{Run: r, Path: pathOf("ui/jobs", v.job(), "runs", r.ID), JobPath: pathOf("ui/jobs", v.job())}
		if r.Task != "" {
			if t, err := v.taskOrPast(r.Task); err == nil { // otherwise, the task is neither live nor in history
				p.Tasks = append(p.Tasks, *t)
			}
		}
		if r.Attempts > 1 {
			past, err := optional(v, v.PastTasks, api.HistoryFilter{Job: v.job(), Run: r.ID, Limit: 100})
			if err == nil { // without a history, only the last attempt is known
				p.Tasks = append(p.Tasks, slices.DeleteFunc(past.Items, func(t api.Task) bool {
					return t.ID == r.Task
				})...)
			}
		}
		slices.SortFunc(p.Tasks, func(a, b api.Task) int { return b.Attempt - a.Attempt })
		p.Problems = runProblems(r, p.Tasks)
		p.causes = causesOf(p.Problems)
		return r.ID, p, nil
	})
	s.addActions(runRoute, &action{name: "cancel", operation: "cancel-run", label: "Cancel", danger: true,
		explain: "Stops the run's tasks, and starts no new ones.",
		fields:  func(v *visit) ([]field, error) { return v.skipTeardownsFields(), nil },
		do: func(v *visit, form url.Values) (string, string, error) {
			cancel := v.CancelRun
			if form.Get(skipTeardownsField) != "" {
				cancel = v.CancelRunSkippingTeardowns
			}
			_, err := cancel(v.ctx(), v.job(), v.arg("run"), writeOptions())
			return "The run is cancelled.", "", err
		}})
	s.addActions(jobRoute, &action{name: "cancel-runs", operation: "cancel-runs", label: "Cancel runs", danger: true,
		explain: "Stops the tasks of all unfinished runs in the group, and retries nothing.",
		do: func(v *visit, _ url.Values) (string, string, error) {
			w, err := v.CancelRuns(v.ctx(), v.job(), api.CancelRuns{Group: v.query("group")}, writeOptions())
			if err != nil {
				return "", "", err
			}
			return english.Plural(len(w.Runs), "run is", "runs are") + " cancelled.", v.groupPath(), nil
		}}, &action{name: "rerun", operation: "start-runs", label: "Repeat failures",
		explain: "Starts a new run for each run in the group that failed or was cancelled.",
		do: func(v *visit, _ url.Values) (string, string, error) {
			started, err := v.RepeatFailures(v.ctx(), v.job(), v.query("group"), writeOptions())
			return english.Plural(len(started), "run has", "runs have") + " started.", v.groupPath(), err
		}})
	s.addActions(jobRoute,
		&action{name: "run", operation: "start-runs", label: "Run", explain: "Starts a run with these parameters.",
			fields: func(v *visit) ([]field, error) { return v.runFields() },
			do: func(v *visit, form url.Values) (string, string, error) {
				j, err := v.Job(v.ctx(), v.job())
				if err != nil {
					return "", "", err
				}
				resources, err := parseResources(form)
				if err != nil {
					return "", "", err
				}
				run := api.NewRun{Parameters: map[string]string{}, Resources: resources}
				if id := v.query("like"); id != "" {
					if r, err := v.runOrPast(v.job(), id); err == nil && r.EndedAt != nil {
						run.RerunOf = id // with the same variables, group and priority
					}
				}
				for name, p := range j.Spec.Parameters {
					value := form.Get("parameter." + name)
					if value == "" && p.Default != nil {
						value = *p.Default // not that of the earlier run
					}
					run.Parameters[name] = value
				}
				w, err := v.StartRuns(v.ctx(), v.job(), []api.NewRun{run}, writeOptions())
				if err != nil {
					return "", "", err
				}
				return "The run has started.", pathOf("ui/jobs", v.job(), "runs", w.Runs[0]), nil
			}})
}

// runFields returns form fields for the job's parameters and resources. They contain the values of the run in the
// query, to run it again, or else the defaults.
func (v *visit) runFields() ([]field, error) {
	j, err := v.Job(v.ctx(), v.job())
	if err != nil {
		return nil, err
	}
	previous := new(api.Run)
	if id := v.query("like"); id != "" {
		previous, err = v.runOrPast(v.job(), id)
		if err != nil {
			return nil, err
		}
	}
	var fields []field
	for _, name := range slices.Sorted(maps.Keys(j.Spec.Parameters)) {
		p := j.Spec.Parameters[name]
		f := field{
			Name:     "parameter." + name,
			Label:    name,
			Help:     p.Description,
			Required: p.Default == nil,
			Value:    previous.Parameters[name],
		}
		if p.Default != nil && f.Value == "" {
			f.Value = *p.Default
		}
		if len(p.Values) > 0 {
			f.Type, f.Options = "select", p.Values
		}
		fields = append(fields, f)
	}
	return append(fields, resourceFields(j.Spec, previous.Resources)...), nil
}

// groupPath returns the path of the group in the query.
func (v *visit) groupPath() string {
	return runGroupPath(v.job(), v.query("group"))
}
