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
)

// reportOnJobs returns the report on a cluster with jobs that upgrades affect.
func reportOnJobs(t *testing.T) string {
	p := newInstallation(t, startMesos(t, devcluster.Options{}))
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
	for _, spec := range []api.Spec{
		{Job: "a/devel/sized", Artifacts: []api.Artifact{{URI: "file:///app", SHA256: digest}}},
		{Job: "a/devel/chosen", Artifacts: []api.Artifact{{URI: "file:///app", SHA256: digest, Copy: new(true)}}},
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

func TestUpgrade_WarnsOfCopies(t *testing.T) {
	t.Parallel()
	report := reportOnJobs(t)
	require.Regexp(t, "(?m)^warning upgrade: copies .* limit: a/devel/sized → set copy", report)
}
