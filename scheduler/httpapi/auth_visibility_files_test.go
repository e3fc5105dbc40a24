package httpapi_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
)

func TestVisible_FileContents(t *testing.T) { bubble.Run(t, testVisible_FileContents) }
func testVisible_FileContents(t *testing.T) {
	w := begin(t, withAccess(httpapi.ReadsOpen), withHistory)
	deployer, viewer := w.token("deployer", "alpha"), w.token("viewer", "alpha")
	outsiders := [][]string{nil, {w.token("admin", "beta")}, {w.token("admin", "alpha", "devel")}}
	const task = `"command":"true","resources":{"cpus":0.1,"memory":"64MiB"},
		"files":{"a.yaml":"# *** A ***\nhost: intranet\npassword: hunter2\n",".pgpass":"hunter2"}`
	for name, spec := range map[string]string{
		"batch": `{"kind":"batch",` + task + `}`, "flow": `{"kind":"workflow","tasks":{"t":{` + task + `}}}`,
	} {
		job := "/v1/jobs/alpha/prod/" + name
		created := w.do("PUT", job, spec, deployer)
		require.Equal(t, http.StatusCreated, created.status, created.body)
		w.awaitHistory()
		for _, path := range []string{job, job + "/deploys/1", job + "/deploys/1?original=true"} {
			require.Contains(t, w.do("GET", path, "", deployer).body, "password: hunter2", path)
			require.Contains(t, w.do("GET", path, "", viewer).body, `intranet\npassword: ***`, path)
			require.NotContains(t, w.do("GET", path, "", viewer).body, "hunter2", path)
		}

		// Every read of the API that is about this job or about none.
		ids := strings.NewReplacer("{team}", "alpha", "{stage}", "prod", "{name}", name, "{number}", "1")
		withSpec := 0
		for _, op := range w.operations() {
			path := ids.Replace(op.path)
			if op.method != "get" || strings.Contains(path, "{") || isStream(path) {
				continue
			}
			for _, header := range outsiders {
				body := w.do("GET", path, "", header...).body
				require.NotRegexp(t, "intranet|hunter2", body, path)
				withSpec += strings.Count(body, `".pgpass":`)
			}
		}
		require.GreaterOrEqual(t, withSpec, 2*len(outsiders))

		for _, changed := range []string{strings.ReplaceAll(spec, "hunter2", "x"), strings.Replace(spec, "a.y", "b.y", 1)} {
			plan := w.do("POST", job+"/plan", changed, viewer).body
			require.Contains(t, plan, "intranet")
			require.NotContains(t, plan, "hunter2")
			for _, header := range outsiders {
				require.NotContains(t, w.do("POST", job+"/plan", changed, header...).body, "intranet")
			}
		}

		for _, header := range append(outsiders, []string{viewer}) {
			shown, err := json.Marshal(read[api.Job](w, job, header...).Spec)
			require.NoError(t, err)
			for _, write := range []response{
				w.do("PUT", job, string(shown), deployer),
				w.do("POST", job+"/deploys", `{"spec":`+string(shown)+`}`, deployer),
				w.do("POST", "/v1/deploy-groups", `{"specs":[`+string(shown)+`]}`, deployer),
			} {
				require.Len(t, write.problem(http.StatusUnprocessableEntity).Errors, 2)
				require.Contains(t, write.body, "in place of a secret")
			}
		}
	}
}

func isStream(path string) bool {
	return strings.HasSuffix(path, "/watch") || strings.HasSuffix(path, "/events") && !strings.Contains(path, "history")
}
