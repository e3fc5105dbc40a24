package restore

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	mesosapi "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/master"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/scheduler/mesos"
	"github.com/perigee-sched/perigee/scheduler/record"
)

type frameworks = []master.Response_GetFrameworks_Framework

func frameworkIn(role, id string, isConnected bool) frameworks {
	return frameworks{{Connected: isConnected, FrameworkInfo: mesosapi.FrameworkInfo{
		ID: &mesosapi.FrameworkID{Value: id}, Roles: []string{role},
	}}}
}

// masterWith returns the address of a master that has only frameworks.
func masterWith(t *testing.T, registered, removed frameworks) string {
	body, err := (&master.Response{Type: master.Response_GET_FRAMEWORKS,
		GetFrameworks: &master.Response_GetFrameworks{Frameworks: registered, CompletedFrameworks: removed}}).Marshal()
	require.NoError(t, err)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet { // as a leading master does
			w.WriteHeader(http.StatusMethodNotAllowed)
		}
		_, _ = w.Write(body)
	}))
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

func TestRun_WithBothFlags_TakesOverOnlyTheVolumesOfAClusterThatIsGone(t *testing.T) {
	t.Parallel()
	const role = "perigee"
	connected, disconnected := frameworkIn(role, "f1", true), frameworkIn(role, "f1", false)
	for name, tc := range map[string]struct {
		cluster             string
		registered, removed frameworks
		takesOver           bool
	}{
		"renamed after its removal":   {"south", frameworkIn("other", "f2", true), disconnected, true},
		"recovered under its name":    {"north", disconnected, nil, true},
		"the original runs":           {"south", connected, nil, false},
		"it runs under the same name": {"north", connected, nil, false},
		"it is down":                  {"south", disconnected, nil, false},
		"it has a new framework":      {"south", frameworkIn(role, "f2", false), disconnected, false},
		"the master does not know it": {"south", nil, nil, false},
	} {
		t.Run(name, func(t *testing.T) {
			c, _, err := config.LoadServer("", nil, nil)
			require.NoError(t, err)
			c.Cluster, c.Mesos.Master = tc.cluster, masterWith(t, tc.registered, tc.removed)
			c.Journal.URL = "file://" + filepath.Join(t.TempDir(), "journal")
			w := newBusyWorld(t)
			w.put(record.KeyCluster, &record.Cluster{Incarnation: "abcd", FrameworkId: "f1", CreatedAt: 1})
			o := Options{Config: c, Log: slog.New(slog.DiscardHandler), State: w.State,
				AsCluster: true, NewFramework: true}
			o.Header.Cluster = "north"
			o.Mesos = func(*config.Server) (mesos.Options, error) {
				return mesos.Options{Master: c.Mesos.Master, Framework: mesos.FrameworkOptions{Role: role}}, nil
			}
			plan, err := Run(t.Context(), o)
			require.NoError(t, err)

			restored, _, err := ReadJournal(t.Context(), c, o.Log)
			require.NoError(t, err)
			v := recordOf[*record.Volume](restored, record.VolumeKey(dbJob, "v1"))
			require.Equal(t, tc.takesOver, v.State == record.VolumeState_VOLUME_STATE_READY)
			require.Equal(t, tc.takesOver, restored.Cluster().CreatedAt == 1, "it labels the reservations")
			require.NotEqual(t, tc.takesOver, strings.Contains(strings.Join(plan.Warnings, " "), "volumes stay with"))
		})
	}
}
