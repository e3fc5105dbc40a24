package singularity

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/migrate"
	"github.com/perigee-sched/perigee/migrate/schematest"
)

// importRequest imports a request and its deploy, which are given as the fields of JSON objects.
func importRequest(state, request, deploy string) *migrate.Job {
	return requestParent{
		"state":        fmt.Appendf(nil, "%q", state),
		"request":      fmt.Appendf(nil, `{"id": "a", %s}`, request),
		"activeDeploy": fmt.Appendf(nil, `{"id": "1", "command": "x", %s}`, deploy),
	}.toJob("shop/prod")
}

func TestImport_RisksNeedADecision(t *testing.T) {
	t.Parallel()
	const worker, cron, plain = `"requestType": "WORKER"`, `"schedule": "0 1 * * *"`, `"shell": true`
	for _, c := range []struct{ request, deploy, want string }{
		{worker, plain, ""},
		{worker, `"env": {"DB_PASSWORD": "x"}`, "`DB_PASSWORD: prod-a#DB_PASSWORD`"},
		{worker, `"executorData": {"preserveTaskSandboxAfterFinish": true}`, "preserveTaskSandboxAfterFinish: "},
		{worker, `"containerInfo": {"type": "MESOS", "mesos": {"image": {"docker": {"name": "shop/a"}}}}`,
			"`image: docker.io/shop/a`"},
		{worker, `"containerInfo": {"type": "DOCKER", "docker": {"image": "shop/a"}}`, ""},
		{`"requestType": "RUN_ONCE"`, plain, "interrupted runs: "},
		{`"requestType": "RUN_ONCE", "numRetriesOnFailure": 1`, plain, ""},
		{cron, plain, "active schedule: "},
	} {
		got := schematest.Decisions(importRequest("ACTIVE", c.request, c.deploy))
		assert.Contains(t, got, c.want, c)
		assert.Equal(t, c.want == "", got == "", "%v: %s", c, got)
	}
	assert.NotContains(t, schematest.Decisions(importRequest("PAUSED", cron, plain)), "active schedule")
}

func TestImport_AnonymousVolumeIsScratchSpace(t *testing.T) {
	t.Parallel()
	j := importRequest("ACTIVE", `"requestType": "WORKER"`,
		`"containerInfo": {"docker": {"image": "a", "parameters": {"volume": "/cache"}}}`)
	require.Equal(t, []api.Volume{{Path: "/cache"}}, j.Spec.Volumes)
}

func TestImport_RequiredRoleNeedsTheSetting(t *testing.T) {
	t.Parallel()
	j := importRequest("ACTIVE", `"requiredRole": "gpu"`, `"shell": true`)
	require.Equal(t, "gpu", j.Spec.MesosRole)
	require.Contains(t, schematest.Report(t, j), "`mesos.roles: shop/prod/a=gpu`")

	j = importRequest("ACTIVE", `"requiredRole": "*"`, `"shell": true`)
	require.Empty(t, j.Spec.MesosRole)
	require.NotContains(t, schematest.Report(t, j), "mesos.roles")
}
