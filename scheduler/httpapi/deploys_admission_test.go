package httpapi_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/store/journal/memory"
	"github.com/perigee-sched/perigee/scheduler/verify/signature"
)

const small = `"resources":{"cpus":0.1,"memory":"64MiB"}`

func batchWith(fields string) string { return `{"kind":"batch",` + fields + `}` }

func workflowWith(fields string) string {
	return `{"kind":"workflow","tasks":{"load":{` + fields + `}}}`
}

// verdict is a rejection without the details that depend on the entry point.
type verdict struct {
	status   int
	location string // in the batch job or the task
	message  string
}

// verdictOf returns the one problem of a response, whose location begins with prefix.
func verdictOf(t *testing.T, p *api.Problem, prefix string) verdict {
	t.Helper()
	require.NotNil(t, p, "it is rejected")
	if len(p.Errors) == 0 {
		return verdict{status: p.Status, message: p.Detail}
	}
	require.Len(t, p.Errors, 1)
	location, ok := strings.CutPrefix(p.Errors[0].Location, prefix)
	require.True(t, ok, "%s begins with %s", p.Errors[0].Location, prefix)
	return verdict{p.Status, location, p.Errors[0].Message}
}

// rejection returns the problem of a response, or the one that a plan predicts for the deploy.
func (a response) rejection() *api.Problem {
	a.Helper()
	if a.status >= 400 {
		return new(a.problem(a.status))
	}
	var plans struct {
		api.Plan
		api.GroupPlan
	}
	require.NoError(a, json.Unmarshal([]byte(a.body), &plans))
	if len(plans.Plans) > 0 {
		plans.Plan = plans.Plans[0]
	}
	require.Equal(a, plans.Problem != nil, plans.Blocked != "")
	return plans.Problem
}

// Each rule gives the same problem for a batch job and for a workflow's task, at every entrance and in a plan. Jobs
// that were deployed before the rule was configured cannot return through a rollback or a run of an older deploy.
func TestAdmission_SameProblemAtEveryEntrance(t *testing.T) {
	t.Parallel()
	bubble.RealTime(t, "docker-registry")
	builds, registry := newBuilds(t), registrytest.Start(t)
	image, _ := registry.Push("app:1", registrytest.Image{Entrypoint: []string{"/bin/app"}})
	_, unsigned, _ := strings.Cut(builds.spec("1", false), `"artifacts":`)
	unsigned, _, _ = strings.Cut(unsigned, `,"resources"`)
	verifying := func(w *world) {
		if len(w.options.Policy.Signed) == 0 {
			return
		}
		w.options.Signatures = &signature.Verifier{Options: signature.Options{
			Stores: func(string) *http.Client { return http.DefaultClient },
			Keys: []config.SignatureKey{
				{Jobs: "a/prod/batch", File: builds.key}, {Jobs: "a/prod/flow", File: builds.key},
			},
		}}
	}
	lax := core.Config{
		Upload: &api.Upload{}, Policy: admit.Policy{Vault: true, Volumes: []admit.VolumeRule{{Path: "/srv"}}},
	}
	for name, test := range map[string]struct {
		fields   string
		policy   admit.Policy
		restrict func(*world)
		want     verdict
		// rollbackPasses is for rules that must not stop a rollback.
		rollbackPasses bool
	}{
		"volume": {fields: fmt.Sprintf(`"image":%q,"volumes":[{"path":"/data","host":"/srv"}]`, image),
			want: verdict{
				422, "volumes[0]", "/srv is not open to jobs of a: operators can allow it in images.volumes",
			}},
		"outputs": {fields: `"outputs":["junit.xml"]`,
			want: verdict{
				422, "outputs", "no output store is configured: set outputs.url in the configuration of the schedulers",
			}},
		"vault": {fields: `"secrets":{"PASSWORD":"vault:kv/a/db#password"}`,
			want: verdict{
				422, "secrets.PASSWORD.from",
				"is in Vault, but no Vault is configured: an operator must set secrets.vault.url",
			}},
		"sidecar's image": {fields: fmt.Sprintf(`"sidecars":[{"name":"ship","image":%q}]`, image),
			policy: admit.Policy{ExecutorUser: "mesos"},
			want: verdict{
				422, "sidecars[0].image",
				"needs executors that run as root, but mesos.user is mesos: remove the image, or ask an operator",
			}},
		"user": {fields: `"user":"beta"`,
			policy: admit.Policy{Users: []admit.UserRule{{Jobs: "*/*/*", Users: []string{"{team}-{stage}"}}}},
			want: verdict{
				422, "user",
				`"beta" is not allowed for this job: use a-prod, or ask an operator to add it to jobs.users`,
			}},
		"hook's registry": {fields: fmt.Sprintf(`"after":[{"name":"report","image":%q}]`, image),
			policy: admit.Policy{Registries: []admit.SourceRule{{Jobs: "*/*/*", Host: "registry.example.com"}}},
			want: verdict{
				422, "after[0].image", "is not from an allowed source: use registry.example.com, " +
					"or ask an operator to add it to jobs.registries",
			}},
		"artifact host": {fields: `"artifacts":` + unsigned,
			policy: admit.Policy{ArtifactHosts: []admit.SourceRule{{Jobs: "a/*/*", Host: "*.example.com"}}},
			want: verdict{
				422, "artifacts[0].uri", "is not from an allowed source: use *.example.com, " +
					"or ask an operator to add it to jobs.artifact_hosts",
			}},
		"signature": {fields: `"artifacts":` + unsigned,
			policy: admit.Policy{Signed: []string{"a/prod/batch", "a/prod/flow"}},
			want:   verdict{422, "artifacts[0]", "has no signature by release next to it"}},
		"quota": {fields: `"sidecars":[{"name":"big","command":"x","resources":{"cpus":2,"memory":"64MiB"}}]`,
			rollbackPasses: true,
			restrict: func(w *world) {
				require.Equal(w, http.StatusOK, w.do("PUT", "/v1/quotas/a", `{"production":{"cpus":1}}`).status)
			},
			want: verdict{409, "", "the quota of team a in production would be exceeded: 0 of 1 CPU"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fields := `"command":"./work",` + small
			jobs := []struct{ job, bad, good, prefix string }{
				{"a/prod/batch", batchWith(fields + "," + test.fields), batchWith(fields), ""},
				{"a/prod/flow", workflowWith(fields + "," + test.fields), workflowWith(fields), "tasks.load."},
			}
			storage := new(memory.Storage)
			require.True(t, t.Run("before the rule", func(t *testing.T) {
				w := beginWithConfig(t, storage, lax)
				for _, j := range jobs {
					w.put(j.job, j.bad)
					w.put(j.job, j.good)
				}
			}))
			w := beginWithConfig(t, storage, core.Config{Policy: test.policy}, verifying)
			if test.restrict != nil {
				test.restrict(w)
			}
			var first verdict
			for _, j := range jobs {
				path, group := "/v1/jobs/"+j.job, `{"specs":[`+withJobName(j.job, j.bad)+`]}`
				type entrance struct{ method, path, body, prefix string }
				entrances := []entrance{
					{"PUT", path, j.bad, "body."},
					{"POST", path + "/plan", j.bad, "body."},
					{"POST", path + "/deploys", `{"spec":` + j.bad + `}`, "body.spec."},
					{"POST", "/v1/deploy-groups", group, "body.specs[0]."},
					{"POST", "/v1/deploy-groups/plan", group, "body.specs[0]."},
					{"POST", path + "/runs", `{"runs":[{},{"deploy":1}]}`, "body."},
				}
				if !test.rollbackPasses {
					entrances = append(entrances, entrance{"POST", path + "/rollback", `{}`, "body."},
						entrance{"POST", path + "/rollback", `{"to":1,"unchecked":true}`, "body."})
				}
				if j.prefix != "" { // the job of a task has runs of its own, too
					entrances = append(entrances,
						entrance{"POST", path + "--load/runs", `{"runs":[{"deploy":1}]}`, "task"})
				}
				index := w.engine.View().Index
				for _, e := range entrances {
					a, prefix := w.do(e.method, e.path, e.body), e.prefix+j.prefix
					switch {
					case e.prefix == "task":
						prefix = "body."
					case a.status == http.StatusOK: // each plan of a group has the problem of its own spec
						prefix = "body." + j.prefix
					}
					got := verdictOf(t, a.rejection(), prefix)
					if first == (verdict{}) {
						first = got
					}
					require.Equal(t, first, got, "%s %s", e.method, e.path)
				}
				require.Equal(t, index, w.engine.View().Index, "nothing was changed")
				if test.rollbackPasses {
					require.Equal(t, http.StatusCreated, w.do("POST", path+"/rollback", `{}`).status)
				}
			}
			require.Contains(t, first.message, test.want.message)
			first.message = test.want.message
			require.Equal(t, test.want, first)
		})
	}
}

func TestAdmission_ContactsNoHostThatIsNotAllowed(t *testing.T) {
	t.Parallel()
	bubble.RealTime(t, "docker-registry")
	r := registrytest.Start(t)
	image, _ := r.Push("app:1", registrytest.Image{Entrypoint: []string{"/bin/app"}})
	policy := admit.Policy{Registries: []admit.SourceRule{{Jobs: "a/*/*", Host: api.ImageRegistry(image)}}}
	w := beginWithConfig(t, new(memory.Storage), core.Config{Policy: policy})
	r.TakeRequests()
	w.do("POST", "/v1/jobs/b/prod/site/plan", inImage(image, "")).problem(http.StatusUnprocessableEntity)
	require.Empty(t, r.TakeRequests())
	w.put("a/prod/site", inImage(image, ""))
	require.NotEmpty(t, r.TakeRequests())
}

// A signed workflow could otherwise run anything through a job that is not under the rule.
func TestAdmission_SignedWorkflowRunsOnlySignedJobs(t *testing.T) {
	bubble.Run(t, testAdmission_SignedWorkflowRunsOnlySignedJobs)
}
func testAdmission_SignedWorkflowRunsOnlySignedJobs(t *testing.T) {
	storage := new(memory.Storage)
	before := beginOn(t, storage)
	before.put("a/prod/old-etl", batchWith(work+`,"artifacts":[{"uri":"file:///opt/old.pex"}]`))
	before.stop()
	w := beginWithConfig(t, storage, core.Config{Policy: admit.Policy{Signed: []string{"a/prod/*-etl"}}})
	for _, job := range []string{"a/prod/helper", "a/prod/load-etl"} {
		w.put(job, batchWith(`"command":"./work",`+small))
	}
	for job, wantText := range map[string]string{
		"a/prod/helper": "may run unsigned code", "a/prod/old-etl": "was deployed without signatures",
	} {
		p := w.do("PUT", "/v1/jobs/a/prod/daily-etl", workflowWith(`"run":"`+job+`"`)).
			problem(http.StatusUnprocessableEntity)
		require.Equal(t, "body.tasks.load.run", p.Errors[0].Location)
		require.Contains(t, p.Errors[0].Message, wantText)
	}
	w.put("a/prod/daily-etl", workflowWith(`"run":"a/prod/load-etl"`))
}

// The settings of images are stored with a deploy, so they count against the size of its record.
func TestAdmission_ImageSettingsThatExceedARecord(t *testing.T) {
	t.Parallel()
	bubble.RealTime(t, "docker-registry")
	w, r := begin(t), registrytest.Start(t)
	image, _ := r.Push("app:1", registrytest.Image{
		Entrypoint: []string{"/bin/app"}, Env: []string{"BIG=" + strings.Repeat("x", 60<<10)},
	})
	repeat := func(n int, format string) string {
		parts := make([]string, n)
		for i := range parts {
			parts[i] = fmt.Sprintf(format, i, image)
		}
		return strings.Join(parts, ",")
	}
	sidecars := func(n int) string { return inImage(image, `,"sidecars":[`+repeat(n, `{"name":"s%d","image":%q}`)+`]`) }
	group := func(n int) string {
		return `{"specs":[` + repeat(n, `{"job":"a/prod/j%d","kind":"batch","image":%q,`+small+`}`) + `]}`
	}
	workflow := func(n int) string {
		return `{"kind":"workflow","tasks":{` + repeat(n, `"t%d":{"image":%q,`+small+`}`) + `}}`
	}
	epoch := w.engine.View().Epoch
	for wantText, a := range map[string]response{
		"420 KiB are allowed":       w.do("PUT", "/v1/jobs/a/prod/site", sidecars(9)),
		"a group may store 420 KiB": w.do("POST", "/v1/deploy-groups", group(9)),
		"and a group may store":     w.do("POST", "/v1/deploy-groups/plan", group(9)),
		"more than 8 MiB together":  w.do("PUT", "/v1/jobs/a/prod/flow", workflow(140)),
		"are too large with their t": w.do("POST", "/v1/deploy-groups",
			`{"specs":[`+withJobName("a/prod/flow", workflow(9))+`]}`),
	} {
		p := a.problem(http.StatusUnprocessableEntity)
		require.Equal(t, "urn:perigee:invalid", p.Type)
		require.Contains(t, p.Errors[0].Message, wantText)
	}
	w.put("a/prod/site", sidecars(5))
	require.Equal(t, http.StatusCreated, w.do("POST", "/v1/deploy-groups", group(6)).status)
	require.Equal(t, epoch, w.engine.View().Epoch)
}

func TestAdmission_LimitsInstancesThatFitNowhere(t *testing.T) {
	bubble.Run(t, testAdmission_LimitsInstancesThatFitNowhere)
}
func testAdmission_LimitsInstancesThatFitNowhere(t *testing.T) {
	w := beginWithConfig(t, new(memory.Storage), core.Config{MaxPending: 250, Policy: admit.Policy{MaxInstances: 200}})
	spec := `{"kind":"service","instances":100,"constraints":["has nothing"],` + work + `}`
	w.put("a/devel/one", spec)
	w.put("a/devel/two", spec)
	const wantText = "has 200 instances without an agent, and 100 more would exceed the limit of 250"
	require.Contains(t, w.plan("a/devel/three", spec).Blocked, wantText)
	require.Contains(t, w.do("PUT", "/v1/jobs/a/devel/three", spec).problem(http.StatusConflict).Detail, wantText)
	require.Contains(t,
		w.do("POST", "/v1/jobs/a/devel/two/scale", `{"instances":200}`).problem(http.StatusConflict).Detail, wantText)
	w.put("a/prod/one", spec)
	w.put("b/devel/one", spec)
}
