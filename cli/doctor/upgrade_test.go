package doctor_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/devcluster"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
	"github.com/perigee-sched/perigee/scheduler/daemon"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/journal/file"
	"github.com/perigee-sched/perigee/scheduler/store/journal/journaltest"
)

// reportOnJobs returns the report on a cluster with jobs that upgrades affect. existing is nil for a new cluster.
func reportOnJobs(t *testing.T, existing *record.Cluster) string {
	p := newInstallation(t, startMesos(t, devcluster.Options{}))
	if existing != nil {
		j, err := file.Open(p.dir+"/journal", file.Options{})
		require.NoError(t, err)
		journaltest.PutRecord(t, j, record.KeyCluster, existing)
	}
	p.settings["API_LISTEN"] = testport.Address(t)
	p.settings["MESOS_ROLE"] = "perigee"
	settings, err := p.configuration()
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- daemon.Run(ctx, daemon.Options{Config: settings, Log: slog.New(slog.DiscardHandler)}) }()
	defer func() { cancel(); require.NoError(t, <-ended) }()
	c, err := client.New(p.settings["API_LISTEN"])
	require.NoError(t, err)

	digest := strings.Repeat("a", 64)
	env := map[string]string{"CC": "gcc"}
	volumes := []api.Volume{{Name: "data", Path: "data", Size: api.MiB}}
	for _, spec := range []api.Spec{
		{Job: "a/devel/file", Env: env, Files: map[string]api.ConfigFile{"f": {Content: "$(CC)", Template: true}}},
		{Job: "a/devel/variable", Env: env, EnvTemplates: map[string]string{"BUILD": "$(CC) -c"}},
		{Job: "a/devel/unaffected", Env: env, EnvTemplates: map[string]string{"A": "$(LD) $(PERIGEE_INSTANCE)"},
			Files: map[string]api.ConfigFile{"f": {Content: "$(CC)"}}},
		{Job: "a/devel/sized", Artifacts: []api.Artifact{{URI: "file:///app", SHA256: digest}}},
		{Job: "a/devel/chosen", Artifacts: []api.Artifact{{URI: "file:///app", SHA256: digest, Copy: new(true)}}},
		{Job: "a/devel/db", Volumes: volumes},
		{Job: "a/prod/db", Volumes: volumes, Labels: map[string]string{"tier": "back"}},
	} {
		spec.Kind, spec.Command, spec.Instances = api.KindService, "true", new(0)
		spec.Resources = api.Resources{CPUs: 0.1, Memory: 16 * api.MiB, Disk: api.GiB}
		require.EventuallyWithT(t, func(t *assert.CollectT) {
			_, err := c.PutJob(ctx, &spec, client.PutOptions{})
			require.NoError(t, err)
		}, time.Minute, 20*time.Millisecond)
	}
	return p.report()
}

func TestUpgrade_OnANewClusterWarnsOnlyOfCopies(t *testing.T) {
	t.Parallel()
	report := reportOnJobs(t, nil)
	require.NotContains(t, report, "38c3ddc9")
	require.Regexp(t, "(?m)^warning upgrade: copies .* limit: a/devel/sized → set copy", report)
}

func TestUpgrade_NamesTheAffectedJobs(t *testing.T) {
	t.Parallel()
	report := reportOnJobs(t, &record.Cluster{Incarnation: "abcd"})
	for _, end := range []string{
		"from env or secrets: a/devel/file, a/devel/variable", "before its deadline: a/devel/db, a/prod/db",
		"while they are stopped: a/devel/db", "the labels: a/prod/db", "Mesos-DNS .*: all services", "exec.*: all jobs",
	} {
		require.Regexp(t, "(?m)^ok upgrade: .*"+end+"$", report)
	}
}
