package singularity

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	migrate "github.com/perigee-sched/perigee/migrate/singularity"
)

func serviceInRole(role string) *api.Job {
	return &api.Job{Instances: 1, Spec: &api.Spec{
		Job: "web/prod/shop", Kind: api.KindService, MesosRole: role,
		Labels: map[string]string{migrate.RequestLabel: "Shop"},
	}}
}

func TestRequiredRole_FollowsEachChange(t *testing.T) {
	t.Parallel()
	j := serviceInRole("")
	for _, step := range []struct{ sent, want, warning string }{
		{"gpu", "gpu", "becomes `mesos_role: gpu`"},
		{"edge", "edge", "becomes `mesos_role: edge`"},
		{"*", "", ""},
		{"gpu", "gpu", "becomes `mesos_role: gpu`"},
		{"perigee", "", "the scheduler's own"},
		{"gpu", "gpu", "becomes `mesos_role: gpu`"},
		{"", "", ""},
	} {
		body := object{"id": "Shop", "requestType": "SERVICE", "requiredRole": step.sent}
		r, err := migrate.ParseRequest(toJSON(body))
		require.NoError(t, err)
		c := &call{Server: New(Options{OwnRole: "perigee"})}
		j.Spec, err = c.mergeRequest(j, r)
		require.NoError(t, err)
		require.Equal(t, step.want, j.Spec.MesosRole, step)
		require.Equal(t, step.sent, toRequest(j).RequiredRole, "the client reads what it sent")
		if step.warning == "" {
			require.Empty(t, c.notes, step)
			continue
		}
		require.Len(t, c.notes, 1, step)
		require.Contains(t, c.notes[0].Detail, step.warning)
	}
}

func TestRequiredRole_OfAJobFileSurvivesARoundTrip(t *testing.T) {
	t.Parallel()
	j := serviceInRole("gpu")
	r := toRequest(j)
	require.Equal(t, "gpu", r.Fields["requiredRole"])
	spec, err := (&call{Server: New(Options{})}).mergeRequest(j, r)
	require.NoError(t, err)
	require.Equal(t, "gpu", spec.MesosRole)
}

func TestRequiredRole_RefusalNamesTheSetting(t *testing.T) {
	t.Parallel()
	refusing := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			assert.NoError(t, json.NewEncoder(w).Encode(api.Page[api.Job]{}))
			return
		}
		var spec api.Spec
		assert.NoError(t, json.NewDecoder(r.Body).Decode(&spec))
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(http.StatusUnprocessableEntity)
		assert.NoError(t, json.NewEncoder(w).Encode(api.Problem{
			Title: "Unprocessable Entity", Status: http.StatusUnprocessableEntity,
			Errors: []api.ProblemField{{
				Location: "body.mesos_role", Message: "add " + spec.Job + "=" + spec.MesosRole + " to mesos.roles",
			}},
		}))
	})
	server := New(Options{API: refusing, StageOf: func(string) string { return "web/prod" }})
	w := httptest.NewRecorder()
	server.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodPost, Root+"/requests",
		strings.NewReader(`{"id": "Shop", "requiredRole": "gpu"}`)))
	require.Equal(t, http.StatusBadRequest, w.Code, w.Body.String())
	require.Contains(t, w.Body.String(), "add web/prod/shop=gpu to mesos.roles")
}
