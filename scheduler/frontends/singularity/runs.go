package singularity

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"net/http"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	report "github.com/perigee-sched/perigee/migrate"
	migrate "github.com/perigee-sched/perigee/migrate/singularity"
)

// pendingRun is a run that was just requested.
type pendingRun struct {
	Request   string `json:"requestId"`
	Deploy    string `json:"deployId"`
	Run       string `json:"runId"`
	Type      string `json:"pendingType"`
	Timestamp int64  `json:"timestamp"`
	User      string `json:"user,omitempty"`
	Message   string `json:"message,omitempty"`
}

type runBody struct {
	ID      string            `json:"runId"`
	Args    []string          `json:"commandLineArgs"`
	Env     map[string]string `json:"envOverrides"`
	Message string            `json:"message"`
	// Clients send 0 for the amounts that they do not set.
	Resources resources `json:"resources"`
}

// RunVariables returns the variables in which Singularity passes the resources that a run was started with, or nil if
// the job with these labels is not a request. Like SingularityMesosTaskBuilder, it drops fractions.
func RunVariables(labels map[string]string, own *api.RunResources) map[string]string {
	if labels[migrate.RequestLabel] == "" {
		return nil
	}
	env := map[string]string{}
	if own.CPUs != nil {
		env["DEPLOY_CPUS"] = fmt.Sprint(int64(*own.CPUs))
	}
	if own.Memory != nil {
		env["DEPLOY_MEM"] = fmt.Sprint(int64(*own.Memory / api.MiB))
	}
	return env
}

// setResources gives a run the resources of a run-now request.
func (c *call) setResources(run *api.NewRun, s *api.Spec, r resources) error {
	id := s.Labels[migrate.RequestLabel]
	if r.Ports > len(s.Ports) {
		return reject(http.StatusBadRequest, "resources.numPorts is %d, but all runs of %s have the %d of its deploy",
			r.Ports, id, len(s.Ports))
	}
	memory, err := migrate.Size(r.Memory)
	if err != nil {
		return reject(http.StatusBadRequest, "resources.memoryMb %v", err)
	}
	disk, err := migrate.Size(r.Disk)
	if err != nil {
		return reject(http.StatusBadRequest, "resources.diskMb %v", err)
	}
	var own api.RunResources
	if r.CPUs != 0 {
		own.CPUs = new(math.Round(r.CPUs*1000) / 1000)
	}
	if r.Memory != 0 {
		own.Memory = &memory
	}
	if r.Disk > 0 && s.Resources.Largest().Disk == 0 { // some clients always send it
		c.warn("resources.diskMb", "is ignored: the job neither reserves nor limits disk space")
	} else if r.Disk != 0 {
		own.Disk = &disk
	}
	run.Resources = own.Or(nil)
	if problems := new(s.WithDefaults()).CheckRunResources(run.Resources); len(problems) > 0 {
		return reject(http.StatusBadRequest, "%s %s; only the job file of %s can set a maximum",
			problems[0].Location, problems[0].Message, s.Job)
	}
	return nil
}

func (c *call) newRun(s *api.Spec, body *runBody) (*api.NewRun, error) {
	id, run := s.Labels[migrate.RequestLabel], &api.NewRun{Group: body.ID, Env: map[string]string{}}
	if s.Kind == api.KindService {
		return nil, reject(http.StatusBadRequest,
			"%s is a service, which runs all the time: only SCHEDULED and ON_DEMAND requests have runs", id)
	}
	maps.Copy(run.Env, body.Env)
	if user := c.FormValue("user"); user != "" {
		run.Env["STARTED_BY_USER"] = user
	}
	if err := c.setResources(run, s, body.Resources); err != nil {
		return nil, err
	}
	if len(body.Args) == 0 {
		return run, nil
	}
	if _, ok := s.Parameters[argsParameter]; !ok {
		return nil, reject(http.StatusBadRequest, "%s takes no commandLineArgs: deploy a command that ends in a "+
			"program with its arguments, or declare the parameter args in its job file", id)
	}
	words := make([]string, len(body.Args))
	for i := range body.Args {
		words[i] = report.ShellQuote(body.Args[i])
	}
	run.Parameters = map[string]string{argsParameter: strings.Join(words, " ")}
	return run, nil
}

// startRun starts a run of an ON_DEMAND or SCHEDULED request. The group of the run has the ID that the client chose.
func (c *call) startRun() (any, error) {
	var body runBody
	if err := c.decodeChecked(migrate.RunSchema, &body); err != nil {
		return nil, err
	}
	j, err := c.findDeployed(c.pathVar("request"))
	if err != nil {
		return nil, err
	}
	run, err := c.newRun(j.Spec, &body)
	if err != nil {
		return nil, err
	}
	written, err := c.StartRuns(c.Context(), j.Job, []api.NewRun{*run}, client.WriteOptions{})
	if err != nil {
		return nil, err
	}
	for _, warning := range written.Warnings {
		c.warn("run", warning)
	}
	current, err := c.loadParent(c.pathVar("request"))
	if err != nil {
		return nil, err
	}
	return struct {
		*parent
		Run pendingRun `json:"pendingRequest"`
	}{current, pendingRun{Request: c.pathVar("request"), Deploy: j.Spec.Labels[migrate.DeployLabel],
		Run: cmp.Or(body.ID, strings.Join(written.Runs, "")), Type: "ONEOFF",
		Timestamp: time.Now().UnixMilli(), User: c.FormValue("user"), Message: body.Message}}, nil
}

// runIDs maps Perigee's IDs of a job's runs to the IDs that clients chose.
func (c *call) runIDs(j *api.Job) (map[string]string, error) {
	chosen := map[string]string{}
	if j.Kind == api.KindService {
		return chosen, nil
	}
	var all []api.Run
	for r, err := range client.All(func(cursor string) (*api.Page[api.Run], error) {
		return c.Runs(c.Context(), j.Job, client.RunFilter{Limit: 1000, Cursor: cursor})
	}) {
		if err != nil {
			return nil, err
		}
		all = append(all, r)
	}
	// There may be no history.
	if past, err := c.PastRuns(c.Context(), api.HistoryFilter{Job: j.Job, Limit: 1000}); err == nil {
		all = append(all, past.Items...)
	}
	for i := range all {
		chosen[all[i].ID] = cmp.Or(all[i].Group, all[i].ID)
	}
	return chosen, nil
}

// getRunHistory returns the task of a run. Clients that choose the run's ID poll until there is one.
func (c *call) getRunHistory() (any, error) {
	j, err := c.findJob(c.pathVar("request"))
	if err != nil {
		return nil, err
	}
	notFound := reject(http.StatusNotFound, "Couldn't find a task of %s for run %s",
		c.pathVar("request"), c.pathVar("run"))
	r, err := c.findRun(j, c.pathVar("run"))
	if err != nil {
		return nil, err
	} else if r == nil || r.Task == "" {
		return nil, notFound
	}
	t, err := c.Task(c.Context(), r.Task)
	if err != nil {
		return nil, err
	} else if t.LaunchedAt == nil {
		return nil, notFound
	}
	resolver, err := c.newIDResolver(j.Job)
	if err != nil {
		return nil, err
	}
	return resolver.toTaskEntry(c.pathVar("request"), t, map[string]string{r.ID: cmp.Or(r.Group, r.ID)}), nil
}

// findRun returns the newest run with an ID that a client chose, or the one with that ID of Perigee. It returns nil if
// there is none.
func (c *call) findRun(j *api.Job, id string) (*api.Run, error) {
	for r, err := range client.All(func(cursor string) (*api.Page[api.Run], error) {
		filter := client.RunFilter{Group: id, Limit: 1, Cursor: cursor}
		page, err := c.RunsAndPast(c.Context(), j.Job, filter, j.CreatedAt)
		if err != nil {
			return nil, err
		}
		return &page.Page, nil
	}) {
		return &r, err
	}
	r, err := c.Run(c.Context(), j.Job, id)
	if hasStatus(err, http.StatusNotFound) {
		return nil, nil
	}
	return r, err
}

// getRunTask returns the ID of a run's task.
func (c *call) getRunTask() (any, error) {
	out, err := c.getRunHistory()
	if err != nil {
		return nil, err
	}
	return out.(*taskEntry).ID, nil
}
