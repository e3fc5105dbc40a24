package ui

import (
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

const runRoute = jobRoute + "/runs/{run}"

// runList is a page of a job's runs.
type runList struct {
	HistoryErr error // why earlier runs may be missing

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
		l.HistoryErr = page.HistoryErr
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
}
