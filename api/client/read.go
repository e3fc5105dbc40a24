package client

import (
	"context"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
)

// JobFilter selects jobs. Empty fields match everything.
type JobFilter struct {
	Team, Stage string
	Name        string // a whole name, or a pattern such as check*
	Match       string // like Name, but a part of a name will do
	Kind        api.Kind
	Workflow    string // its task jobs; "none" for jobs that belong to no workflow
	After       string // only workflows that wait for this job
	State       string
	Status      string   // one of api.JobStatuses
	Labels      []string // "name" or "name=value"; all must match
	Failing     bool     // only jobs with tasks that keep failing or are unreachable
	Attention   bool     // only jobs that need attention, for any reason
	Limit       int      // page size; the server's default if 0
	Cursor      string   // Next of the previous page

	Health     api.JobHealth
	Sort       api.JobOrder // by name if empty
	Reverse    bool
	RecentRuns bool // fill in Job.RecentRuns
	Variables  bool // fill in Job.Variables
}

// RunFilter selects runs of a job.
type RunFilter struct {
	State, Group string
	Limit        int
	Cursor       string
}

// TaskFilter selects tasks.
type TaskFilter struct {
	Job         string // team/stage/name; empty for all jobs
	Team, Stage string
	State       string
	Agent       string // ID of the agent
	Host        string
	Ended       bool // include finished tasks that are still kept
	Limit       int
	Cursor      string
}

// Jobs returns one page of jobs.
func (c *Client) Jobs(ctx context.Context, f JobFilter) (*api.Page[api.Job], error) {
	q := listQuery(f.Limit, f.Cursor)
	setParam(q, "team", f.Team)
	setParam(q, "stage", f.Stage)
	setParam(q, "name", f.Name)
	setParam(q, "match", f.Match)
	setParam(q, "kind", string(f.Kind))
	setParam(q, "workflow", f.Workflow)
	setParam(q, "after", f.After)
	setParam(q, "state", f.State)
	setParam(q, "status", f.Status)
	setParam(q, "health", string(f.Health))
	setParam(q, "sort", string(f.Sort))
	if f.Reverse {
		q.Set("reverse", "true")
	}
	if f.Variables {
		q.Set("variables", "true")
	}
	if f.RecentRuns {
		q.Set("recent_runs", "true")
	}
	for _, l := range f.Labels {
		q.Add("label", l)
	}
	if f.Attention {
		q.Set("attention", "true")
	}
	if f.Failing {
		q.Set("failing", "true")
	}
	return get[api.Page[api.Job]](ctx, c, "/v1/jobs", q)
}

// Job returns one job with its spec.
func (c *Client) Job(ctx context.Context, job string) (*api.Job, error) {
	return getJobResource[api.Job](ctx, c, job, "", nil)
}

// Deploys returns one page of a job's deploys, newest first, without specs.
func (c *Client) Deploys(ctx context.Context, job string, limit int, cursor string) (*api.Page[api.Deploy], error) {
	return getJobResource[api.Page[api.Deploy]](ctx, c, job, "/deploys", listQuery(limit, cursor))
}

// Deploy returns one deploy with its spec.
func (c *Client) Deploy(ctx context.Context, job string, number uint32) (*api.Deploy, error) {
	return getJobResource[api.Deploy](ctx, c, job, "/deploys/"+strconv.FormatUint(uint64(number), 10), nil)
}

// OriginalSpec returns the spec of a deploy as it was submitted, without defaults. Deploying it again changes nothing.
func (c *Client) OriginalSpec(ctx context.Context, job string, number uint32) (*api.Spec, error) {
	path := "/deploys/" + strconv.FormatUint(uint64(number), 10)
	d, err := getJobResource[api.Deploy](ctx, c, job, path, url.Values{"original": {"true"}})
	if err != nil {
		return nil, err
	}
	return d.Spec, nil
}

// Runs returns one page of a job's runs, newest first.
func (c *Client) Runs(ctx context.Context, job string, f RunFilter) (*api.Page[api.Run], error) {
	q := listQuery(f.Limit, f.Cursor)
	setParam(q, "state", f.State)
	setParam(q, "group", f.Group)
	return getJobResource[api.Page[api.Run]](ctx, c, job, "/runs", q)
}

// Run returns one run.
func (c *Client) Run(ctx context.Context, job, id string) (*api.Run, error) {
	return getJobResource[api.Run](ctx, c, job, "/runs/"+url.PathEscape(id), nil)
}

// Tasks returns one page of tasks, sorted by ID.
func (c *Client) Tasks(ctx context.Context, f TaskFilter) (*api.Page[api.Task], error) {
	q := listQuery(f.Limit, f.Cursor)
	setParam(q, "state", f.State)
	setParam(q, "agent", f.Agent)
	setParam(q, "host", f.Host)
	if f.Ended {
		q.Set("ended", "true")
	}
	if f.Job != "" {
		return getJobResource[api.Page[api.Task]](ctx, c, f.Job, "/tasks", q)
	}
	setParam(q, "team", f.Team)
	setParam(q, "stage", f.Stage)
	return get[api.Page[api.Task]](ctx, c, "/v1/tasks", q)
}

// Task returns one task with its full timeline.
func (c *Client) Task(ctx context.Context, id string) (*api.Task, error) {
	return get[api.Task](ctx, c, "/v1/tasks/"+url.PathEscape(id), nil)
}

// Pending returns why tasks of a job are pending, or those of all jobs if job is "".
func (c *Client) Pending(ctx context.Context, job string) ([]api.JobPending, error) {
	if job == "" {
		return listAll[api.JobPending](ctx, c, "/v1/pending")
	}
	one, err := getJobResource[api.JobPending](ctx, c, job, "/pending", nil)
	if err != nil {
		return nil, err
	}
	return []api.JobPending{*one}, nil
}

// Summary returns an overview of the cluster. by is the attribute to group agents by, "rack" if empty.
func (c *Client) Summary(ctx context.Context, by string) (*api.Summary, error) {
	q := url.Values{}
	setParam(q, "by", by)
	return get[api.Summary](ctx, c, "/v1/summary", q)
}

// TeamSummary is Summary for the jobs of one team, or of all teams if team is empty.
func (c *Client) TeamSummary(ctx context.Context, team string) (*api.Summary, error) {
	q := url.Values{}
	setParam(q, "team", team)
	return get[api.Summary](ctx, c, "/v1/summary", q)
}

// UsageFilter selects the tasks whose usage is returned. Empty fields match everything.
type UsageFilter struct {
	Job, Team, Stage, Host, Task string
	// By is "task" or "job", the kind of each item. The default is "task".
	By string
	// Sort is "cpus", "memory" or "disk", highest usage first. The default is "cpus".
	Sort string
	// Points includes the measurements of the last hour.
	Points bool
	// Limit is at most 1000. 0 means 100.
	Limit int
}

// Usage returns the CPU, memory and disk usage of tasks.
func (c *Client) Usage(ctx context.Context, f UsageFilter) (*api.UsageReport, error) {
	q := listQuery(f.Limit, "")
	for name, value := range map[string]string{
		"job": f.Job, "team": f.Team, "stage": f.Stage, "host": f.Host, "task": f.Task, "by": f.By, "sort": f.Sort,
	} {
		setParam(q, name, value)
	}
	if f.Points {
		q.Set("points", "true")
	}
	return get[api.UsageReport](ctx, c, "/v1/usage", q)
}

// Waste returns the jobs that request much more than they use. Only Job, Team, Stage and Limit of the filter apply.
func (c *Client) Waste(ctx context.Context, f UsageFilter) (*api.WasteReport, error) {
	q := listQuery(f.Limit, "")
	for name, value := range map[string]string{"job": f.Job, "team": f.Team, "stage": f.Stage} {
		setParam(q, name, value)
	}
	return get[api.WasteReport](ctx, c, "/v1/usage/waste", q)
}

// Search finds jobs, agents, tasks, runs and deploys that match all words of a query, best matches first.
// limit is at most 50, the default.
func (c *Client) Search(ctx context.Context, query string, limit int) (*api.SearchResults, error) {
	q := listQuery(limit, "")
	q.Set("q", query)
	return get[api.SearchResults](ctx, c, "/v1/search", q)
}

// Agents returns all agents, sorted by host name.
func (c *Client) Agents(ctx context.Context) ([]api.Agent, error) {
	return listAll[api.Agent](ctx, c, "/v1/agents")
}

// AgentPage returns one page of agents, sorted by host name.
func (c *Client) AgentPage(ctx context.Context, limit int, cursor string) (*api.Page[api.Agent], error) {
	return get[api.Page[api.Agent]](ctx, c, "/v1/agents", listQuery(limit, cursor))
}

// Agent returns the agent with an ID or host name.
func (c *Client) Agent(ctx context.Context, id string) (*api.Agent, error) {
	return get[api.Agent](ctx, c, "/v1/agents/"+url.PathEscape(id), nil)
}

// Scheduler returns the scheduler's role and the current leader.
func (c *Client) Scheduler(ctx context.Context) (*api.Scheduler, error) {
	return get[api.Scheduler](ctx, c, "/v1/scheduler", nil)
}

// Schedulers returns all live schedulers, the leader first.
func (c *Client) Schedulers(ctx context.Context) ([]api.Scheduler, error) {
	all, err := get[api.Page[api.Scheduler]](ctx, c, "/v1/schedulers", nil)
	if err != nil {
		return nil, err
	}
	return all.Items, nil
}

// Ready returns nil if the scheduler leads and is connected to Mesos, or if it is a standby and knows the
// leader. Otherwise, the error says what is missing.
func (c *Client) Ready(ctx context.Context) error {
	resp, err := c.send(ctx, request{method: http.MethodGet, path: "/readyz", noRetry: true})
	if err != nil {
		return err
	}
	return c.decode(resp, new(api.Readiness))
}

// All calls get for one page after another and yields their items. It ends after an error.
//
//	for job, err := range client.All(func(cursor string) (*api.Page[api.Job], error) {
//		return c.Jobs(ctx, client.JobFilter{Team: "web", Cursor: cursor})
//	}) { … }
func All[T any](get func(cursor string) (*api.Page[T], error)) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		for cursor := ""; ; {
			p, err := get(cursor)
			if err != nil {
				var zero T
				yield(zero, err)
				return
			}
			for _, item := range p.Items {
				if !yield(item, nil) {
					return
				}
			}
			if cursor = p.Next; cursor == "" {
				return
			}
		}
	}
}

// listAll returns all items of a list, reading all its pages.
func listAll[T any](ctx context.Context, c *Client, path string) ([]T, error) {
	var items []T
	for item, err := range All(func(cursor string) (*api.Page[T], error) {
		return get[api.Page[T]](ctx, c, path, listQuery(1000, cursor))
	}) {
		if err != nil {
			return nil, err
		}
		items = append(items, item)
	}
	return items, nil
}

func get[T any](ctx context.Context, c *Client, path string, query url.Values) (*T, error) {
	v := new(T)
	if err := c.read(ctx, path, query, v); err != nil {
		return nil, err
	}
	return v, nil
}

func getJobResource[T any](ctx context.Context, c *Client, job, rest string, query url.Values) (*T, error) {
	path, err := jobPath(job)
	if err != nil {
		return nil, err
	}
	return get[T](ctx, c, path+rest, query)
}

// jobPath returns the path of a job. The server validates the segments; jobPath only checks that there are three, since
// fewer would address another resource.
func jobPath(job string) (string, error) {
	parts := strings.Split(job, "/")
	if len(parts) != 3 || parts[0] == "" || parts[1] == "" || parts[2] == "" {
		return "", fmt.Errorf("%q is not a job: write it as team/stage/name", job)
	}
	for i := range parts {
		parts[i] = url.PathEscape(parts[i])
	}
	return "/v1/jobs/" + strings.Join(parts, "/"), nil
}

func listQuery(limit int, cursor string) url.Values {
	q := url.Values{}
	if limit > 0 {
		q.Set("limit", strconv.Itoa(limit))
	}
	setParam(q, "cursor", cursor)
	return q
}

func setParam(q url.Values, name, value string) {
	if value != "" {
		q.Set(name, value)
	}
}

// QueueFilter describes the machine and the target time of a queue estimate. Zero values stand for the defaults.
type QueueFilter struct {
	CPUs   float64
	Memory api.Bytes
	Like   string // host name of an agent
	Within time.Duration
}

// Queue returns a summary of the pending tasks, and how many more machines would help.
func (c *Client) Queue(ctx context.Context, f QueueFilter) (*api.Queue, error) {
	q := url.Values{}
	setParam(q, "like", f.Like)
	if f.CPUs != 0 {
		q.Set("cpus", strconv.FormatFloat(f.CPUs, 'f', -1, 64))
	}
	if f.Memory != 0 {
		q.Set("memory", f.Memory.String())
	}
	if f.Within != 0 {
		q.Set("within", api.Duration(f.Within).String())
	}
	return get[api.Queue](ctx, c, "/v1/queue", q)
}

// IdleAgents returns the agents that the cluster can spare, in the order in which to remove them. limit is at most 100;
// 0 means 10.
func (c *Client) IdleAgents(ctx context.Context, limit int) (*api.IdleAgents, error) {
	return get[api.IdleAgents](ctx, c, "/v1/idle-agents", listQuery(limit, ""))
}
