package httpapi

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/match"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/query/attention"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// jobHandlers handles operations on jobs.
type jobHandlers struct{ *handlerDeps }

type jobInput struct {
	JobPath
	ReadParams
}

type listJobsInput struct {
	ReadParams
	Paging
	Team   string `query:"team" doc:"Team that owns the jobs"`
	Stage  string `query:"stage" doc:"Stage of the jobs"`
	Name   string `query:"name" doc:"Whole name, a pattern such as check*, or one job as team/stage/name"`
	Match  string `query:"match" doc:"Like name, but a part of a name will do"`
	Kind   string `query:"kind" enum:"service,cron,batch,workflow" doc:"Kind of the jobs"`
	State  string `query:"state" enum:"running,deploying,waiting,paused,removing,idle" doc:"Coarse state of the jobs"`
	Status string `query:"status" enum:"running,deploying,waiting,failing,paused,removing,idle,succeeded,failed,cancelled,missed" doc:"Status of the jobs; idle includes succeeded and cancelled"`
	// Workflow filters by the workflow that a job belongs to.
	Workflow  string   `query:"workflow" doc:"Only jobs for the tasks of this workflow, as team/stage/name; with none, only jobs that belong to no workflow"`
	Label     []string `query:"label,explode" doc:"Label as name or name=value; may be repeated, and all must match"`
	Failing   bool     `query:"failing" doc:"Only jobs with tasks that keep failing, or that are on unreachable agents"`
	Attention bool     `query:"attention" doc:"Only jobs that need attention, for any reason"`
	After     string   `query:"after" maxLength:"255" doc:"Only workflows that wait for this job, as team/stage/name"`

	Health     string `query:"health" enum:"down,degraded,failed_change,failed_run,at_risk,deploy_waiting,deploying,waiting,removing,paused,cancelled,idle,succeeded,running" doc:"Health of the jobs"`
	Sort       string `query:"sort" enum:"name,health,deploy,last_run" doc:"Order of the jobs: by name, which is the default; the worst health first; the newest deploy first; or the run that ended last first"`
	Reverse    bool   `query:"reverse" doc:"Reverse the order; jobs without a run stay last"`
	RecentRuns bool   `query:"recent_runs" doc:"Include the newest runs of each job that is not a service"`
	Variables  bool   `query:"variables" doc:"Include the variables of each job's deploys"`
}

// prefix returns the common prefix of the keys of all jobs that may match.
func (in *listJobsInput) prefix() string {
	switch {
	case in.Team == "":
		return ""
	case in.Stage == "":
		return in.Team + "/"
	}
	return in.Team + "/" + in.Stage + "/"
}

func (s jobHandlers) listJobs(
	ctx context.Context, v *engine.View, in *listJobsInput,
) (*opResponse[api.Page[api.Job]], error) {
	if err := match.Check(in.Name); err != nil {
		return nil, invalidInput("query.name", in.Name, "%v", err)
	}
	if err := match.Check(in.Match); err != nil {
		return nil, invalidInput("query.match", in.Match, "%v", err)
	}
	in.Team, in.Stage = match.Normalize(in.Team), match.Normalize(in.Stage)
	prefix, sees := in.prefix(), callerOf(ctx).sees
	isSelected := func(r *record.Job) bool {
		_, stage, _ := api.JobKey(r.Key).Split()
		matchesName := match.WholeJobName(in.Name, r.Key) && match.JobName(in.Match, r.Key)
		matchesKey := isUnsetOr(in.Stage, stage) && matchesName
		return matchesKey && sees(r.Key) && s.matchesFilter(v, r, in)
	}
	jobs := func(from string, yield func(string, *record.Job) bool) {
		v.Jobs(max(from, prefix), func(r *record.Job) bool {
			return strings.HasPrefix(r.Key, prefix) && yield(r.Key, r)
		})
	}
	order := jobOrder{by: cmp.Or(api.JobOrder(in.Sort), api.OrderName), reverse: in.Reverse}
	after, err := order.parseCursor(in.Paging)
	if err != nil {
		return nil, err
	}
	if !order.isStored() {
		jobs = s.sortJobs(v, filterJobs(jobs, isSelected), order, after)
	}
	out, err := page(in.Paging, jobs, func(r *record.Job) (api.Job, bool) {
		if !isSelected(r) {
			return api.Job{}, false
		}
		return withQuarantine(v, s.apiJob(ctx, v, r, false)), true
	})
	if err == nil && in.Variables {
		addVariables(ctx, v, out.Body.Items)
	}
	if err == nil && in.RecentRuns {
		s.addRecentRuns(ctx, v, out.Body.Items)
	}
	return out, err
}

// matchesFilter reports whether a job has the requested workflow, kind, state, upstream job and labels.
func (s jobHandlers) matchesFilter(v *engine.View, r *record.Job, in *listJobsInput) bool {
	if r.OneOff != "" || !isUnsetOr(in.Workflow, cmp.Or(r.Workflow, "none")) {
		return false
	}
	if in.State != "" && in.State != s.finder.StateOf(v, r) {
		return false
	}
	if in.Kind != "" || in.Failing {
		f := s.finder.FactsOf(v, r)
		if !isUnsetOr(in.Kind, string(f.Kind)) {
			return false
		}
		if isFailing := f.Tasks.Failing+f.Tasks.Unreachable > 0; in.Failing && !isFailing {
			return false
		}
	}
	if in.Status != "" && !matchesStatus(in.Status, attention.JobStatus(r, s.finder.FactsOf(v, r))) {
		return false
	}
	if in.Health != "" && api.JobHealth(in.Health) != s.healthOf(v, r) {
		return false
	}
	if in.Attention && len(s.finder.OfJob(v, r, s.finder.FactsOf(v, r))) == 0 {
		return false
	}
	if len(in.Label) == 0 && in.After == "" {
		return true
	}
	p := s.specs.Get(v.Deploy(r.Key, r.Deploy))
	if p == nil {
		return false
	}
	if in.After != "" && !slices.ContainsFunc(p.Spec.After, func(a api.Hook) bool { return a.Job == in.After }) {
		return false
	}
	for _, wanted := range in.Label {
		name, value, withValue := strings.Cut(wanted, "=")
		if actual, ok := p.Spec.Labels[name]; !ok || withValue && actual != value {
			return false
		}
	}
	return true
}

// isUnsetOr reports whether a filter lets a value through.
func isUnsetOr(filter, value string) bool { return filter == "" || filter == value }

func (s jobHandlers) getJob(ctx context.Context, v *engine.View, in *jobInput) (*opResponse[api.Job], error) {
	r, err := in.lookup(v)
	if err != nil {
		return nil, err
	}
	out := reply(withQuarantine(v, s.apiJob(ctx, v, r, true)))
	out.Body.Actions = s.newActionFinder(ctx, v).ofJob(r)
	out.ETag = etag(r.Revision)
	return out, nil
}

type putJobInput struct {
	JobPath
	Match
	IfNoneMatch string `header:"If-None-Match" enum:"*" doc:"With *, create the job, and fail if it exists"`
	Replace     bool   `query:"replace" doc:"Supersede a deploy in progress; otherwise the request fails"`
	Unchecked   bool   `query:"unchecked" doc:"Stop working tasks even if a system that their replacements need is down"`
	Message     string `query:"message" maxLength:"1024" doc:"Message that is kept with the deploy"`
}

// read implements bodyReader: the path has the name of the spec's job.
func (in *putJobInput) read(ctx context.Context, body []byte) (*api.Spec, error) {
	return parseJobSpec(ctx, in.key(), body)
}

func (s jobHandlers) putJob(ctx context.Context, in *putJobInput, spec *api.Spec) (*opResponse[api.Written], error) {
	if in.revision != nil && in.IfNoneMatch != "" {
		return nil, invalidInput("header.If-None-Match", in.IfNoneMatch, "excludes If-Match: send only one of them")
	}
	job, warnings, err := s.resolveJob(ctx, spec, admit.Deploy, nil)
	if err != nil {
		return nil, err
	}
	out, err := s.executeJobWrite(ctx, core.PutJob{
		Job: job, IfMatch: in.revision, Create: in.IfNoneMatch != "",
		Notes:     core.Notes{Author: writeRequestOf(ctx).actor, Message: in.Message},
		Supersede: in.Replace, Unchecked: in.Unchecked,
	})
	if err != nil {
		return nil, err
	}
	if out.Body.Changed {
		out.Body.Warnings = core.JoinWarnings(out.Body.Warnings, warnings)
	}
	out.Body.Failures = append(out.Body.Failures, s.deployFailures(s.Scheduler.View(), job.Key())...)
	if out.Replayed != "" {
		replayOf(ctx, s.Scheduler.View()).correctPut(&out.Body, job.Spec())
	}
	return out, nil
}

type removeJobInput struct {
	JobChange
	Reason string `query:"reason" maxLength:"1024" doc:"Reason, for the audit log"`
}

func (s jobHandlers) removeJob(ctx context.Context, in *removeJobInput) (*opResponse[api.Written], error) {
	out, err := s.executeJobWrite(ctx, core.RemoveJob{Job: in.key(), Reason: in.Reason, IfMatch: in.revision})
	if err == nil {
		out.Body.Warnings = core.JoinWarnings(out.Body.Warnings, leftoverGrantWarnings(s.Scheduler.View(), in.key()))
	}
	return out, err
}

func (s jobHandlers) resumeJob(ctx context.Context, in *JobChange) (*opResponse[api.Written], error) {
	return s.executeJobWrite(ctx, core.ResumeJob{Job: in.key(), IfMatch: in.revision})
}

func (s jobHandlers) scaleJob(ctx context.Context, in *JobChange, body *api.Scale) (*opResponse[api.Written], error) {
	return s.scale(ctx, in, body, 0)
}

func (s jobHandlers) scale(
	ctx context.Context, in *JobChange, body *api.Scale, until int64,
) (*opResponse[api.Written], error) {
	switch n := body.Instances; {
	case n == nil:
		return nil, invalidInput("body.instances", nil, "is missing")
	case *n < 0 || *n > api.MaxInstances:
		return nil, invalidInput("body.instances", *n, "is %d: it must be from 0 to %d", *n, api.MaxInstances)
	}
	return s.executeJobWrite(ctx, core.ScaleJob{
		Job: in.key(), Instances: *body.Instances, Until: until, IfMatch: in.revision,
	})
}
