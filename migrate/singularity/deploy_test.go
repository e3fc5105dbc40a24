package singularity

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/migrate"
)

func TestJobName(t *testing.T) {
	t.Parallel()
	for id, name := range map[string]string{"TestService": "test-service", "test_service": "test-service",
		"APIGateway2": "api-gateway2", "Shop-API": "shop-api", "shop": "shop", "-X_": "x",
		"AVeryLongRequestIdThatSingularityWouldTakeBecauseItAllowsUpToOneHundredLettersInThem": "a-very-long-request-id-that-singularity-would-take-bec-e9f13532"} {
		require.Equal(t, name, JobName(id), id)
		_, _, _, err := api.ParseJobKey("a/b/" + name)
		require.NoError(t, err, id)
	}
}

func TestRequest_Cron(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ cron, quartz, want string }{
		{"*/5 * * * *", "", "*/5 * * * *"}, {"@daily", "", "@daily"},
		{"0 0 9 * * 1", "", "0 9 * * 1"}, {"0 9 1 * 1", "", "0 9 * * 1"},
		{"0 9 * * 5-7", "", "0 9 * * 5,6,0"}, {"0 9 * * 2-3,5", "", "0 9 * * 1-2,4"},
		{"0 9 * * 3", "0 0 9 ? * 2-6", "0 9 * * 1-5"}, {"", "0 0 22-1 ? JUL WED *", "0 22,23,0,1 * 7 3"},
		{"", "30 0/5 1 L * ?", "0/5 1 L * *"}, {"*/10 * * * * *", "", "@every 10s"},
		{"", "", ""}, {"", "0 0 12 ? * 6#3", ""}, {"", "0 0 12 ? * 1 2027", ""}, {"", "1,2 0 12 * * ?", ""},
	} {
		got, err := (&Request{Schedule: tt.cron, QuartzSchedule: tt.quartz}).cronExpr(new(migrate.Job))
		require.Equal(t, tt.want, got, tt)
		require.Equal(t, tt.want == "", err != nil, tt)
	}
}

func TestRequest_StartsOneMissedRun(t *testing.T) {
	t.Parallel()
	j := &migrate.Job{Spec: new(api.Spec)}
	require.NoError(t, (&Request{ID: "a", Type: TypeScheduled, Schedule: "0 1 * * *"}).Apply(j))
	require.Equal(t, api.MissedOnce, j.Spec.Schedule.Missed)
}

// translate converts a request and a deploy, given as JSON, as for Singularity's API.
func translate(t *testing.T, request, deploy string) *migrate.Job {
	t.Helper()
	r, err := ParseRequest([]byte(request))
	require.NoError(t, err)
	d, err := ParseDeploy([]byte(deploy))
	require.NoError(t, err)
	j := &migrate.Job{Spec: &api.Spec{Job: "shop/prod/api"}}
	j.AddFindings(slices.Concat(r.Findings, d.Findings))
	require.NoError(t, r.Apply(j))
	d.Apply(j, Target{Request: r})
	return j
}

func specOf(t *testing.T, request, deploy string) *api.Spec {
	t.Helper()
	s := translate(t, request, deploy).Spec
	for i := range s.Artifacts {
		s.Artifacts[i].SHA256 = api.Digest(nil)
	}
	require.Empty(t, s.Validate())
	return s
}

func TestDeploy_BecomesASpec(t *testing.T) {
	t.Parallel()
	s := specOf(t,
		`{"id": "ShopApi", "requestType": "SERVICE", "instances": 3, "rackSensitive": true, "slavePlacement": "SEPARATE", "requiredSlaveAttributes": {"zone": "a", "disk": "ssd", "cpu": "new"}, "unknown": 1}`,
		`{"id": "b1", "requestId": "ShopApi", "command": "java -jar shop.jar", "arguments": ["--port", "$PORT0 it's"], "user": "shop",
		"resources": {"cpus": 0.5, "memoryMb": 512, "numPorts": 2}, "env": {"A": "b"}, "labels": {"team": "shop"},
		"uris": ["https://builds.example.com/shop.jar", {"uri": "https://builds.example.com/conf.tar.gz", "extract": true, "cache": false}],
		"healthcheck": {"uri": "health", "portIndex": 1, "startupTimeoutSeconds": 60, "maxRetries": 2, "failureStatusCodes": [500]}, "deployHealthTimeoutSeconds": 120,
		"serviceBasePath": "/shop", "loadBalancerGroups": ["main"], "loadBalancerAdditionalRoutes": ["/old-shop"]}`)
	require.Equal(t, api.KindService, s.Kind)
	require.Equal(t, `java -jar shop.jar --port '$PORT0 it'\''s'`, s.Command)
	require.Equal(t, 3, *s.Instances)
	require.Equal(t, map[string]int{"host": 1}, s.Limits)
	require.Equal(t, []string{`cpu = "new"`, `disk = "ssd"`, `zone = "a"`}, s.Constraints)
	require.Equal(t, api.Resources{CPUs: 0.5, Memory: 512 * api.MiB}, s.Resources)
	require.Equal(t, []string{"port0", "port1"}, s.Ports)
	require.Equal(t, "shop.jar", s.Artifacts[0].FileName())
	require.Equal(t, api.HTTPCheck{Port: "port1", Path: "/health", FailAtOnce: []int{500}}, *s.Health.HTTP)
	require.Equal(t, 3, s.Health.Failures)
	require.Equal(t, api.StrategyRolling, s.Update.Strategy)
	require.Equal(t, "ShopApi", s.Balancer.Service)
	require.Equal(t, []string{"/old-shop"}, s.Balancer.Paths)
	require.Equal(t,
		map[string]string{"team": "shop", RequestLabel: "ShopApi", TypeLabel: TypeService, DeployLabel: "b1"}, s.Labels)
}

func TestDeploy_InAnImage(t *testing.T) {
	t.Parallel()
	s := specOf(t, `{"id": "a", "requestType": "WORKER"}`,
		`{"id": "1", "arguments": ["serve"], "containerInfo": {"type": "DOCKER",
		"docker": {"image": "registry.example.com/shop:1", "network": "HOST"}, "volumes": [{"hostPath": "/data", "containerPath": "/srv/data", "mode": "RO"}]}}`)
	require.Equal(t, "registry.example.com/shop:1", s.Image)
	require.Empty(t, s.Command)
	require.Equal(t, []string{"serve"}, s.Args)
	require.Equal(t, []api.Volume{{Path: "/srv/data", Host: "/data", ReadOnly: true}}, s.Volumes)
}

const worker = `{"id": "a", "instances": 3}`

func inDocker(fields string) string {
	return `"containerInfo": {"docker": {"image": "a", ` + fields + `}}`
}

func TestDeploy_Values(t *testing.T) {
	t.Parallel()
	bridge := `"resources": {"numPorts": "1"}, ` + inDocker(`"network": "BRIDGE", "portMappings": [
		{"containerPort": 53, "hostPort": 31053}, {"containerPort": 53, "hostPort": 31053, "protocol": "udp"},
		{"containerPort": 80, "hostPortType": "FROM_OFFER"}]`)
	parameters := inDocker(
		`"parameters": {"env": "A=b=c", "shm-size": "1g", "ulimit": "nofile=5:6", "volume": "/a:/b"}`)
	for _, tt := range [][2]string{
		{bridge, `"port0":{"container":80},"port1":{"container":53,"host":31053,"protocol":"tcp+udp"}`},
		{bridge, `"PORT0":"$(PERIGEE_HOST_PORT_PORT0)"`},
		{bridge, `"args":["run"]`},
		{bridge + `, "shell": true`, `"command":"run"`},
		{bridge, `"workdir":"image"`},
		{inDocker(`"parameters": {"entrypoint": "/e", "workdir": "/w", "hostname": "${TASK_HOST}"}`),
			`"entrypoint":["/e"],"args":["run"],"workdir":"/w"`},
		{`"env": {"a.b": "c"}`, `"env":{"a.b":"c"}`},
		{parameters, `"env":{"A":"b=c"}`},
		{parameters, `"shm_size":"1GiB","ulimits":{"nofile":{"soft":5,"hard":6}}`},
		{parameters, `[{"path":"/b","host":"/a"}]`},
		{`"containerInfo": {"docker": {"image": "a"}, "volumes": [{"hostPath": "/a/", "containerPath": "/b"}]}`,
			`"host":"/a","read_only":true`},
		{`"env": {"N": "${TASK_HOST}-${TASK_INSTANCE_NO}"}`, `"N":"$(PERIGEE_HOST)-$(PERIGEE_INSTANCE+1)"`},
		{`"arguments": ["run", "a b"]`, `"command":"run 'a b'"`},
		{`"healthcheck": {"uri": "up", "portNumber": 8081}`, `"http":{"port":"8081","path":"/up"}`},
		{`"deployInstanceCountPerStep": 2, "autoAdvanceDeploySteps": false`, `"manual":true}]`},
	} {
		require.Contains(t, string(encode(specOf(t, worker, `{"command": "run", `+tt[0]+`}`))), tt[1])
	}
}

func TestDeploy_ReportsUnsupportedValues(t *testing.T) {
	t.Parallel()
	for _, fields := range []string{
		`"customExecutorCmd": "/bin/other"`, `"env": {"A": "${TASK_STARTED_AT}"}`, `"env": {"a=b": "c"}`,
		`"uris": ["https://example.com/a.tar.xz"]`, `"canaryDeploySettings": {"acceptanceMode": "CHECKS"}`,
		`"resources": {"numPorts": 101}`, `"healthcheckUri": "/"`, inDocker(`"parameters": {"pid": "host"}`),
		inDocker(`"network": "USER"`), inDocker(`"portMappings": [{"hostPortType": "FROM_OFFER"}]`),
	} {
		require.True(t, slices.ContainsFunc(translate(t, worker, "{"+fields+"}").Notes, func(n migrate.Note) bool {
			return n.Urgency == migrate.Missing
		}), fields)
	}
}

func TestDeploy_Redeployed(t *testing.T) {
	t.Parallel()
	plain := `{"command": "./run", ` + inDocker(`"network": "HOST"`) + `}`
	r, err := ParseRequest([]byte(worker))
	require.NoError(t, err)
	d, err := ParseDeploy([]byte(plain))
	require.NoError(t, err)
	j := translate(t, worker, "{"+inDocker(`"parameters": {"entrypoint": "/e", "workdir": "/w", "init": "true",
		"hostname": "h", "dns": "10.0.0.2", "cap-drop": "ALL", "health-cmd": "up", "net": "backend"}`)+"}")
	require.Equal(t, "backend", j.Spec.NetworkName)
	d.Apply(j, Target{Request: r})
	require.Equal(t, specOf(t, worker, plain), j.Spec, "no parameter of the earlier deploy remains")

	j.Spec.Workdir = ""
	d.Apply(j, Target{Request: r})
	require.Empty(t, j.Spec.Workdir, "a job that runs in its sandbox stays there")
}
