package client

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/build"
)

func TestUnknownName_ErrorNamesBothVersions(t *testing.T) {
	t.Parallel()
	const (
		unknown  = `{"title": "x", "errors": [{"location": "body.continues", "message": "m", "unknown": true}]}`
		unmarked = `{"title": "x", "errors": [{"location": "body.continues", "message": "unknown field"}]}`
		invalid  = `{"title": "x", "errors": [{"location": "body.group", "message": "is missing"}]}`
		named    = `{"title": "x", "type": "urn:perigee:no-route", "versions": {"client": "a", "scheduler": "b"}}`
	)
	for name, c := range map[string]struct {
		header string
		status int
		body   string
		want   string // the scheduler's version in the error
	}{
		"an unknown field":           {"v9", 422, unknown, "v9"},
		"an unknown route":           {"v9", 404, `{"title": "x", "type": "urn:perigee:no-route"}`, "v9"},
		"the same version":           {build.Version, 422, unknown, ""},
		"another mistake":            {"v9", 422, unmarked, ""},
		"a missing object":           {"v9", 404, `{"title": "x", "type": "urn:perigee:not-found"}`, ""},
		"named by the scheduler":     {"v9", 404, named, ""},
		"no header, a field":         {"", 422, unmarked, "v1"},
		"no header, a method":        {"", 405, `{"title": "x"}`, "v1"},
		"no header, another mistake": {"", 422, invalid, ""},
	} {
		var writes atomic.Int32
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == schedulerPath {
				fmt.Fprint(w, `{"version": "v1"}`)
				return
			}
			writes.Add(1)
			w.Header().Set(api.HeaderVersion, c.header)
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(c.status)
			fmt.Fprint(w, c.body)
		}))
		t.Cleanup(server.Close)
		scheduler, err := New(server.URL)
		require.NoError(t, err)
		_, err = scheduler.StartManyRuns(t.Context(), "a/b/c", []api.NewRun{{}}, WriteOptions{})
		require.Error(t, err, name)
		if c.want == "" {
			require.NotContains(t, err.Error(), "version", name)
		} else {
			require.ErrorContains(t, err, "version "+build.Version+", and the scheduler "+c.want, name)
		}
		require.EqualValues(t, 1, writes.Load(), "%s: a request is never repeated without its guard", name)
	}
}
