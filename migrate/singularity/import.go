package singularity

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/migrate"
)

// maxConcurrentReads is the number of requests that are fetched concurrently.
const maxConcurrentReads = 8

// requestParent is a request with its deploy and state: the fields of a SingularityRequestParent.
type requestParent map[string]json.RawMessage

func (p requestParent) has(field string) bool { return len(p[field]) > 0 && string(p[field]) != "null" }

// id returns the ID of the request, or "".
func (p requestParent) id() string {
	var r struct{ ID string }
	_ = json.Unmarshal(p["request"], &r)
	return r.ID
}

// FetchJobs reads all requests of a running Singularity as jobs of a team and stage.
func FetchJobs(ctx context.Context, server *migrate.Server, stage string) ([]*migrate.Job, error) {
	base := strings.TrimSuffix(strings.TrimRight(server.URL, "/"), "/api") + "/api"
	var list []requestParent
	if err := server.Do(ctx, http.MethodGet, base+"/requests", nil, &list); err != nil {
		return nil, err
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(maxConcurrentReads)
	for i := range list {
		if list[i].id() == "" {
			return nil, fmt.Errorf("%s responded with something other than requests: "+
				"name the address that ends in /singularity", server.URL)
		}
		g.Go(func() error {
			return server.Do(ctx, http.MethodGet, base+"/requests/request/"+url.PathEscape(list[i].id()), nil,
				&list[i])
		})
	}
	if err := g.Wait(); err != nil {
		return nil, err
	}
	jobs := make([]*migrate.Job, len(list))
	for i := range list {
		jobs[i] = list[i].toJob(stage)
	}
	migrate.DeduplicateNames(jobs)
	return jobs, nil
}

// toJob translates the request to a job, in the style of a handwritten job file.
func (p requestParent) toJob(stage string) *migrate.Job {
	j := &migrate.Job{From: p.id(), Spec: &api.Spec{Job: stage + "/" + JobName(p.id())}}
	r, err := ParseRequest(p["request"])
	if err != nil {
		j.AddNote(migrate.Missing, "request", "%v", err)
		return j
	}
	r.LoadBalanced = cmp.Or(r.LoadBalanced, new(false))
	for i, f := range r.Findings {
		if f.Unknown { // a deploy may have a field with that name
			r.Findings[i].At = "request." + f.At
		}
	}
	j.AddFindings(r.Findings)
	if err := r.Apply(j); err != nil {
		j.AddNote(migrate.Decide, "request", "%v", err)
		if j.Spec.Schedule != nil {
			j.Spec.Schedule.Cron = "@yearly" // placeholder for the user to replace
		}
	}
	if r.Type != TypeWorker && r.Type != TypeRunOnce { // the kind implies the others
		delete(j.Spec.Labels, TypeLabel)
	}
	p.reportState(j)
	d := p.deploy(j)
	j.AddFindings(d.Findings)
	d.Apply(j, Target{Request: r, JobFile: true})
	reportRuns(j, r, d)
	reportPrerequisites(j)
	reportRisks(j, d)
	if j.Spec.Kind == api.KindCron && p.state() != "PAUSED" {
		j.ReportActiveSchedule("pause the request in Singularity")
	}
	return j
}

// deploy returns the active deploy, or an empty one.
func (p requestParent) deploy(j *migrate.Job) *Deploy {
	if !p.has("activeDeploy") {
		j.AddNote(migrate.Missing, "deploy",
			"the request has none, so there is no command to run: write it, or remove the file")
		return new(Deploy)
	}
	d, err := ParseDeploy(p["activeDeploy"])
	if err != nil {
		j.AddNote(migrate.Missing, "deploy", "%v", err)
		return new(Deploy)
	}
	return d
}

func (p requestParent) state() string { return strings.Trim(string(p["state"]), `"`) }

func (p requestParent) reportState(j *migrate.Job) {
	if state := p.state(); p.has("state") && state != "ACTIVE" {
		j.AddNote(migrate.Decide, "state "+state, "`perigee pause JOB` after the first deploy keeps it from running")
	}
	for _, field := range []string{"pendingDeploy", "expiringScale", "expiringPriority", "expiringSkipHealthchecks"} {
		if p.has(field) {
			j.AddNote(migrate.Decide, field, "the request is about to change: import it again afterwards")
		}
	}
}

func reportRuns(j *migrate.Job, r *Request, d *Deploy) {
	const noRun = "deploying a job file starts no run: follow it with `perigee run`"
	switch {
	case d.Run != nil:
		j.AddNote(migrate.Decide, "runImmediately", noRun)
	case r.Type == TypeRunOnce:
		j.AddNote(migrate.Changed, "requestType", noRun)
	case r.Type == TypeOnDemand:
		j.AddNote(migrate.Changed, "requestType", "if runs have commandLineArgs, declare the parameter `args`, "+
			"which has them quoted for a shell, or deploy through Singularity's API")
	}
}

// reportRisks asks about whatever can expose a secret, repeat a command, run another image or lose files.
func reportRisks(j *migrate.Job, d *Deploy) {
	j.ReportSecrets(nil)
	j.ReportMesosVariables()
	if kind := j.Spec.Kind; kind == api.KindBatch || kind == api.KindCron {
		j.ReportRepeats(kind == api.KindCron)
	}
	if !d.Container.isDocker() {
		j.ReportDefaultRegistry("containerInfo.mesos.image", j.Spec.Image)
	}
	for i, n := range j.Notes { // the schema has it as without effect, since Singularity's API accepts it
		if n.Subject == "executorData.preserveTaskSandboxAfterFinish" {
			j.Notes[i].Urgency = migrate.Decide
			j.Notes[i].Detail = "**files in the sandbox are not kept**: list those that you need, as in " +
				"`outputs: [results]`, or write them to a volume"
		}
	}
}

// reportPrerequisites adds a note for everything that builds and operators have to provide.
func reportPrerequisites(j *migrate.Job) {
	s := j.Spec
	need := func(isNeeded bool, subject, text string) {
		if isNeeded {
			j.AddNote(migrate.Decide, subject, "%s", text)
		}
	}
	need(slices.ContainsFunc(s.Artifacts, func(a api.Artifact) bool { return !strings.HasPrefix(a.URI, "file:") }),
		"artifacts",
		"they had no checksum: have the build put the output of `sha256sum FILE` beside each, as FILE.sha256")
	need(s.UsesBuckets(), "buckets", "an operator must grant the artifacts' prefixes in `jobs.artifact_buckets`")
	for _, v := range s.Volumes {
		need(v.Host != "", "volumes", "an operator must allow "+v.Host+" in `images.volumes`")
	}
	need(s.Privileged, "privileged", "an operator must allow it in `images.privileges`")
	for _, name := range slices.Concat(s.Capabilities, s.Devices) {
		need(!s.Privileged, name, "an operator must allow it in `images.privileges`")
	}
	need(s.User == "root" && s.Image == "", "user", "root needs `executor.allow_root`: or choose another user")
	need(s.Balancer != nil, "balancer", "an operator must set `balancer.url`")
	if s.Network == api.NetworkBridge {
		j.AddNote(migrate.Changed, "network", "a bridge network needs agents with Docker, or `images.cni_network`")
	}
	j.AddNote(migrate.Changed, "variables", "`env_templates` has Singularity's. TASK_ID and TASK_DEPLOY_ID are "+
		"Perigee's IDs, the rack is empty on agents without `rackid`, and ESTIMATED_INSTANCE_COUNT ignores scaling")
}
