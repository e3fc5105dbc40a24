package httpapi_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/frontends/marathon"
	"github.com/perigee-sched/perigee/scheduler/store/journal/memory"
)

const smallProgram = `"command":"x","resources":{"cpus":0.1,"memory":"64MiB"}`

func TestRegularExpressions_HaveALimitForTheWholeRequest(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		workflow := func(name string, from, to int) string { // each expression counts as over 50,000
			var tasks []string
			for i := from; i < to; i++ {
				tasks = append(tasks, fmt.Sprintf(`"t%d":{%s,"prefer":["host =~ \"%[1]d%[3]s\""]}`,
					i, smallProgram, strings.Repeat(`\\\\pZ`, 250)))
			}
			return `{"job":"web/prod/` + name + `","kind":"workflow","tasks":{` + strings.Join(tasks, ",") + `}}`
		}
		group := func(second string) string { return `{"specs":[` + workflow("a", 0, 3) + "," + second + `]}` }
		for _, c := range [][4]string{
			{"PUT", "/v1/jobs/web/prod/a", workflow("a", 0, 4), "body."},
			{"POST", "/v1/jobs/web/prod/a/plan", workflow("a", 0, 4), "body."},
			{"POST", "/v1/deploy-groups", group(workflow("b", 3, 4)), "body.specs[1]."},
			{"POST", "/v1/deploy-groups/plan", group(workflow("b", 3, 4)), "body.specs[1]."},
		} {
			first := w.do(c[0], c[1], c[2]).problem(http.StatusUnprocessableEntity).Errors[0]
			require.Equal(t, c[3]+"tasks.t3.prefer[0]", first.Location)
			require.Contains(t, first.Message, "more than 200000 characters and operators together")
		}
		require.Equal(t, http.StatusOK, w.do("POST", "/v1/deploy-groups/plan", group(workflow("b", 0, 3))).status)
	})
}

func TestEnvTemplates_MustFitWithTheirDefaults(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		spec := func(rest int) string {
			return `{"kind":"batch",` + smallProgram + `,"parameters":{"p":{"default":"` + strings.Repeat("x", 4096) +
				`"}},"env_templates":{"A":"` + strings.Repeat("$(PARAM_P)", 31) + strings.Repeat("x", rest) + `"}}`
		}
		require.Equal(t, http.StatusOK, w.do("POST", "/v1/jobs/web/prod/a/plan", spec(4093)).status)
		first := w.do("PUT", "/v1/jobs/web/prod/a", spec(4094)).problem(http.StatusUnprocessableEntity).Errors[0]
		require.Equal(t, "body.env_templates.A", first.Location)
		require.Contains(t, first.Message, "has 131072 bytes")
	})
}

func TestMarathonID_MustBeValidAndNotOfAnotherTeam(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		spec := func(id string) string {
			return `{"kind":"service","instances":0,` + smallProgram + `,"labels":{"marathon.id":"` + id + `"}}`
		}
		var cfg core.Config
		cfg.DefaultUser = "nobody"
		cfg.CheckLabels = func(s *api.Spec) []api.ProblemField {
			return marathon.CheckLabels(config.Marathon{Apps: "/web=web/prod,/bank=bank/prod"}.Owners(), s)
		}
		w := beginWithConfig(t, new(memory.Storage), cfg)
		w.put("web/prod/own", spec("web/a"))
		w.put("web/devel/copy", spec("/web/a"))
		w.put("web/prod/unowned", spec("/other"))
		for id, want := range map[string]string{"/bank": "does not own app", "/web/../bank": "is not an app's ID"} {
			p := w.do("PUT", "/v1/jobs/web/prod/own", spec(id)).problem(http.StatusUnprocessableEntity)
			require.Contains(t, p.Errors[0].Message, want)
		}
	})
}
