package marathon

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/migrate"
	"github.com/perigee-sched/perigee/migrate/schematest"
)

const (
	chronosDaily   = `"command": "x", "schedule": "R/2024-01-01T00:00:00Z/P1D"`
	metronomeDaily = `"schedules": [{"cron": "0 1 * * *"}]`
)

func TestRisksNeedADecision(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`{"id": "a", "cmd": "x", "env": {"DB": "mysql://a:hunter2@db"}}`: "env.DB: looks like a secret",
		`{"id": "a", "cmd": "x --password hunter2"}`:                     "command: seems to have a secret",
		`{"id": "a", "run": {"cmd": "x", "env": {"TOKEN": "hunter2"}}}`:  "run.env.TOKEN: looks like a secret",
		`{"id": "a", "cmd": "x", "taskKillGracePeriodSeconds": 7200}`:    "taskKillGracePeriodSeconds: ",
		`{"name": "a", "command": "x", "retries": 0}`:                    "interrupted runs: ",
		`{"id": "a", "run": {"cmd": "x"}, "schedules": []}`:              "interrupted runs: ",

		`{"id": "a", "container": {"type": "MESOS", "docker": {"image": "shop/a"}}}`: "`image: docker.io/shop/a`",
		`{"id": "a", "containers": [{"name": "a", "image": {"id": "shop/a"}}]}`:      "`image: docker.io/shop/a`",
		`[{"name": "dump", ` + chronosDaily + `}, {"name": "purge", "command": "x", "parents": ["check"]},
			{"name": "check", "command": "x", "parents": ["dump"], "softError": true}]`: "purge: parents: ",
	} {
		jobs, err := tryImport(text)
		require.NoError(t, err)
		assert.Contains(t, schematest.Decisions(jobs...), want, text)
		assert.NotContains(t, schematest.Decisions(jobs...), "hunter2")
	}
}

func TestFaithfulTranslationsNeedNoDecision(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		`{"id": "a", "cmd": "x --password $DB_PASSWORD", "taskKillGracePeriodSeconds": 3600}`,
		`{"id": "a", "container": {"type": "DOCKER", "docker": {"image": "shop/a"}}}`,
		`{"id": "a", "container": {"type": "MESOS", "docker": {"image": "registry.example.com/shop/a"}}}`,
		`{"id": "a", "run": {"cmd": "x"}, ` + metronomeDaily + `}`,
		`[{"name": "a", "softError": true, ` + chronosDaily + `, "concurrent": true},
			{"name": "b", "command": "x", "parents": ["a"], "concurrent": true}]`,
	} {
		jobs, err := tryImport(text)
		require.NoError(t, err)
		assert.Empty(t, schematest.Decisions(jobs...), text)
	}
}

func TestScheduleOfARunningSchedulerNeedsADecision(t *testing.T) {
	t.Parallel()
	for text, isActive := range map[string]bool{
		`[{"name": "a", ` + chronosDaily + `}]`:                      true,
		`[{"name": "a", "disabled": true, ` + chronosDaily + `}]`:    false,
		`[{"id": "a", "run": {"cmd": "x"}, ` + metronomeDaily + `}]`: true,
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_, _ = w.Write([]byte(text))
		}))
		t.Cleanup(server.Close)
		doc, err := Fetch(t.Context(), migrate.Server{URL: server.URL, Client: server.Client()})
		require.NoError(t, err)
		jobs, _, err := Translate([]Document{doc}, options)
		require.NoError(t, err)
		if isActive {
			assert.Contains(t, schematest.Decisions(jobs...), "active schedule: ", text)
		} else {
			assert.Empty(t, schematest.Decisions(jobs...), text)
		}
	}
}

func TestDockerParameter_DisablesTheNetwork(t *testing.T) {
	t.Parallel()
	for _, network := range []string{
		`"network": "HOST"`, `"network": "BRIDGE", "portMappings": [{"containerPort": 80, "hostPort": 8080}]`,
	} {
		jobs, err := tryImport(`{"id": "a", "cmd": "x", "container": {"docker": {"image": "a", ` + network + `,
			"parameters": [{"key": "network", "value": "none"}]}}}`)
		require.NoError(t, err)
		spec := jobs[0].Spec
		assert.EqualValues(t, "none", spec.Network)
		assert.Empty(t, spec.Ports)
		assert.Empty(t, spec.Validate())
		for _, n := range jobs[0].Notes {
			assert.NotEqual(t, migrate.Missing, n.Urgency, n)
		}
	}
}

func TestNotes_GiveAdviceThatWorks(t *testing.T) {
	t.Parallel()
	for want, fields := range map[string]string{
		"stop it in Marathon first":  `"labels": {"MARATHON_SINGLE_INSTANCE_APP": "true"}`,
		"`mesos_role: slave_public`": `"acceptedResourceRoles": ["*", "slave_public"]`,
		"`/` cannot be mounted": `"container": {"docker": {"image": "a"},
			"volumes": [{"containerPath": "/rootfs", "hostPath": "/", "mode": "RO"}]}`,
		"set `network: host`": `"container": {"docker": {"image": "a", "network": "BRIDGE",
			"parameters": [{"key": "net", "value": "host"}]}}`,
	} {
		jobs, err := tryImport(`{"id": "a", "cmd": "x", ` + fields + `}`)
		require.NoError(t, err)
		notes, _ := migrate.Summarize(jobs, migrate.Note.NeedsAttention)
		assert.Contains(t, notes, want)
		assert.NotRegexp(t, "constraints|images.volumes", notes)
	}
}
