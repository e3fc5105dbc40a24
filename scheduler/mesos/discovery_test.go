package mesos

import (
	"errors"
	"strings"
	"testing"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
)

func TestDiscoveryName_IsUniqueInMesosDNS(t *testing.T) {
	t.Parallel()
	require.Equal(t, "my-web.prod.data--eng", discoveryName("data-eng/prod/my-web"))
	parts := []string{"a", "b", "a-b", "b-a", "a--b", "a-b-a", strings.Repeat("a", 59), strings.Repeat("a", 62) + "b"}
	jobs := map[string]string{}
	for i := range len(parts) * len(parts) * len(parts) {
		job := parts[i%8] + "/" + parts[i/8%8] + "/" + parts[i/64]
		label := strings.ReplaceAll(discoveryName(job), ".", "-")
		require.LessOrEqual(t, len(label), maxDNSLabel)
		require.Empty(t, jobs[label], job)
		jobs[label] = job
	}
}

func serviceWith(labels ...string) *api.Spec {
	spec := &api.Spec{Job: "shop/prod/web", Kind: api.KindService, Labels: map[string]string{"tier": "front"}}
	for _, label := range labels {
		name, value, _ := strings.Cut(label, "=")
		spec.Labels[name] = value
	}
	return spec
}

func TestLabels_ThatRouteNeedPermission(t *testing.T) {
	t.Parallel()
	refuse := func(*api.Spec) error { return errors.New("ask an operator") }
	for _, label := range []string{
		"traefik.enable=true", "x.Traefik.y=1", "HAPROXY_0_VHOST=bank", "VIP_0=/bank:80", "SERVICE_NAME=bank",
		"tags=a,urlprefix-bank/", "caddy_0=bank", "overrideTaskName=bank", "com.docker.compose.service=bank",
		"traefik.http.routers.token-auth.rule=Host(`a`) && PathPrefix(`/token`)",
	} {
		spec := serviceWith(label)
		labels, warnings := publicLabels(spec, refuse)
		require.Equal(t, serviceWith().Labels, labels, label)
		require.Regexp(t, "labels that route traffic.*ask an operator", warnings[0])
		labels, warnings = publicLabels(spec, nil)
		require.Equal(t, spec.Labels, labels)
		require.Empty(t, warnings)
	}
	require.Empty(t, LabelWarnings(serviceWith("tags=front-door", "service_owner=ann"), refuse))
}

func TestLabels_HaveNoSecrets(t *testing.T) {
	t.Parallel()
	const rule = "traefik.http.routers.web.rule=Host(`a`)"
	for _, given := range [][]string{
		{"db_password=hunter2hunter2"}, {"source=https://ann:hunter2hunter2@example.com"},
		{rule, "traefik.http.middlewares.a.basicauth.users=ann:$apr1$hunter2"},
		{rule, "traefik.http.middlewares.a.headers.customrequestheaders.Authorization=Bearer hunter2hunter2"},
	} {
		labels, warnings := publicLabels(serviceWith(given...), nil)
		require.Equal(t, serviceWith().Labels, labels)
		require.Contains(t, warnings[0], "looks like a secret")
		require.NotContains(t, warnings[0], "hunter2")
	}
}

func TestDescribe_CostsRunsNothing(t *testing.T) {
	l, launch := &launcher{}, &core.Launch{Spec: serviceWith("traefik.a=b")}
	require.True(t, startsUnlisted(launch.Spec))
	launch.Spec.Kind = api.KindBatch
	var unlisted unlistedTasks
	task := new(mesos.TaskInfo)
	u := &core.Update{Task: "t", State: core.MesosStarting, Source: core.SourceExecutor, Report: &api.Report{}}
	require.Zero(t, testing.AllocsPerRun(10, func() {
		unlisted.observeUpdate(u)
		l.describe(launch, task, nil)
		if task.Labels != nil || task.Discovery != nil || startsUnlisted(launch.Spec) {
			t.Error("a run is described like a service")
		}
	}))
}

func TestUnlistedTasks_AreRunningForCore(t *testing.T) {
	t.Parallel()
	const starting, running = core.MesosStarting, core.MesosRunning
	d, runs := new(Driver), &api.Report{Phase: api.PhaseRun}
	for i, c := range []struct {
		update   core.Update
		want     core.MesosState
		isListed bool
	}{
		{core.Update{State: starting, Source: core.SourceExecutor, Report: &api.Report{}}, starting, true},
		{core.Update{State: starting, Source: core.SourceExecutor, Report: runs}, running, false},
		{core.Update{State: running, Source: core.SourceExecutor}, running, true},
		{core.Update{State: starting, Source: core.SourceMaster}, starting, false},
		{core.Update{State: starting, Source: core.SourceMaster, Healthy: new(false)}, running, false},
		{core.Update{State: core.MesosKilled}, core.MesosKilled, true},
	} {
		d.unlisted.observeUpdate(&c.update)
		require.Equal(t, c.want, c.update.State, i)
		require.Equal(t, c.isListed, d.IsListed(""), i)
	}
}
