package marathon

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/migrate"
)

// requireImport requires fragments in the jobs' JSON without its quotes, or in lines such as "missing SUBJECT".
func requireImport(t *testing.T, text string, fragments ...string) {
	t.Helper()
	jobs, err := tryImport(text)
	require.NoError(t, err)
	got := ""
	for _, j := range jobs {
		require.Empty(t, j.Spec.Validate(), text)
		spec, err := j.Spec.Canonical()
		require.NoError(t, err)
		got += strings.NewReplacer(`\"`, "", `"`, "").Replace(string(spec)) + "\n"
		for _, n := range j.Notes {
			if n.Urgency == migrate.Missing {
				got += "missing " + n.Subject + "\n"
			}
		}
	}
	for _, fragment := range fragments {
		require.Contains(t, got, fragment, text)
	}
}

func TestApps(t *testing.T) {
	t.Parallel()
	const bridge = `"container": {"docker": {"image": "i", "network": "BRIDGE", `
	for fields, want := range map[string][]string{
		`"healthChecks": [{}, {}]`: {"cpus:1,", "memory:128MiB", "PORT0:$(PORT_DEFAULT)", "startup:8m", "surge:100%",
			"max_unavailable:0%", "replace_after:1s", "missing healthChecks[1]"},
		`"args": ["echo", "$$ ${x}"]`: {"command:echo '$$ ${x}'"},
		`"ports": [80], "requirePorts": true, "env": {"PORT": "1", "a.b": "c", "a=b": "c"}`: {"host:80", "PORT:1,",
			"marathon.port.0.service:80", "a.b:c", "missing env.a=b"},
		`"labels": {"HAPROXY_GROUP": "a"}, "healthChecks": [{}]`: {"HAPROXY_0_MODE:http"},
		`"upgradeStrategy": {"minimumHealthCapacity": 0}`:        {"stop_first:true"},
		`"constraints": [["hostname", "GROUP_BY"], ["@zone", "GROUP_BY"], ["r", "MAX_PER", "2"], ["d", "CLUSTER"],
			["e", "UNLIKE", "a|b"], ["f", "IS", "1"]]`: {"spread:zone, host", "limits:{r:2}", "near:{shop/prod/a:d}",
			"[has r,has d,e !~ a|b,f = 1]"},
		bridge + `"portMappings": [{"hostPort": 53}, {"hostPort": 53, "protocol": "udp"}]}}, "args": ["$(A)"]`: {
			"protocol:tcp+udp", "PORT1:$(PERIGEE_HOST_PORT_PORT0)", "args:[$$(A)]"},
		bridge + `"parameters": [{"key": "volume", "value": "db:/db"}, {"key": "shm-size", "value": "1g"},
			{"key": "ulimit", "value": "nofile=1:2"}, {"key": "add-host", "value": "db:10.0.0.5"}]}}`: {
			"missing container.docker.parameters[0]", "shm_size:1GiB", "hard:2", "{db:10.0.0.5}"},
		`"container": {"docker": {"image": "i"}, "volumes": [{"containerPath": "d", "persistent": {"size": 9}},
			{"containerPath": "/d", "hostPath": "d"}, {"containerPath": "/e", "external": {}}]}`: {
			"volumes:[{name:d,path:/d,size:9MiB}]", "}\nmissing container.volumes[2]"},
		`"container": {"volumes": [{"containerPath": "My_DB", "persistent": {"type": "mount", "size": 1024}},
			{"containerPath": "logs", "persistent": {"size": 1}}]}, "upgradeStrategy": {"maximumOverCapacity": 0}`: {
			"name:my-db,path:My_DB,size:1GiB", "disk:mount", "path:volume-logs", "missing container.volumes[1]"},
		`"ports": [0` + strings.Repeat(",0", 100) + `]`: {"port99]", "missing ports"},
	} {
		requireImport(t, `{"app": {"id": "a", "args": ["run"], `+fields+`}}`, want...)
	}
}

func TestGroupsAndPods(t *testing.T) {
	t.Parallel()
	requireImport(t, `{"id": "a", "groups": [{"id": "b", "apps": [{"id": "../c", "cmd": "x"}]}],
		"pods": [{"id": "/p", "spec": {"id": "/p", "containers": [
		{"name": "main", "exec": {"command": {"shell": "ship"}}, "environment": {"A": "1"}},
		{"name": "web", "exec": {"command": {"shell": "serve"}}, "endpoints": [{"name": "http"}]}]}}]}`,
		"job:shop/prod/a-c", "command:export A=1; ship", "name:main-2", "ENDPOINT_HTTP:$(PORT_HTTP)")
	const container = `"exec": {"command": {"shell": "x"}}, "volumeMounts": [{"name": "v", "mountPath": "db"}]`
	requireImport(t, `{"id": "/p", "volumes": [{"name": "v", "persistent": {"size": 5}}],
		"containers": [{"name": "a", `+container+`}, {"name": "b", `+container+`}]}`,
		"volumes:[{name:v,path:db,size:5MiB}]")
}

func TestSchedules(t *testing.T) {
	t.Parallel()
	for _, c := range [][]string{
		{"R/2024-03-04T02:20:00.000Z/PT15M", "", "cron:5-59/15 * * * *"},
		{"R/2024-03-04T00:30:00+02:00/P1W", "", "cron:30 22 * * 0", "zone:UTC"},
		{"R/2024-03-04T02:30:00Z/P1D", "PST", "cron:30 2 * * *", "zone:America/Los_Angeles"},
		{"R/2024-03-04T02:30:00Z/PT24H", "Europe/Berlin", "cron:30 1 * * *", "zone:UTC"},
		{"R/2024-05-01T00:30:00Z/P3M", "GMT+2", "cron:30 0 1 2-12/3 *", "zone:Etc/GMT-2"},
		{"R//PT7M", "", "cron:@every 7m"},
		{"R3//P1D", "", "kind:batch", "missing schedule"},
		{"R/2024-01-31/P1M", "", "kind:batch", "missing schedule"},
		{"R/2024-01-01/P1D", "Mars", "kind:batch", "missing scheduleTimeZone"},
	} {
		requireImport(t, fmt.Sprintf(`{"name": "a", "command": "x", "schedule": %q, "scheduleTimeZone": %q}`,
			c[0], c[1]), c[2:]...)
	}
	requireImport(t, `{"id": "a.b", "run": {"cmd": "x"},
		"schedules": [{"cron": "0 1 * * *"}, {"cron": "0 2 * * * *"}, {"cron": "0 0 13 * 5"}]}`,
		"job:shop/prod/a-b-2", "cron:0 2 * * *,", "overlap:allow", "missed:skip", "deadline:15m",
		"missing schedules[2].cron")
}

func TestParentsWithDifferentSchedules(t *testing.T) {
	t.Parallel()
	const text = `[{"name": "a", "command": "x", "schedule": "R//PT1H"},
		{"name": "b", "command": "x", "schedule": "R//P1D"}, {"name": "e", "command": "x", "parents": ["gone"]},
		{"name": "c", "command": "x", "parents": ["a", "b"], "softError": true},
		{"name": "d", "command": "x", "parents": ["c"]}]`
	requireImport(t, text, "needs:[c]", "when:ended", "missing parents[0]")
	jobs, _ := tryImport(text)
	require.Equal(t, "0 0 * * *", jobs[2].Spec.Schedule.Cron)
	require.Equal(t, "shop/prod/b", jobs[2].Spec.After[1].Job)
	requireFaithfulFiles(t, jobs)
}

func requireFaithfulFiles(t *testing.T, jobs []*migrate.Job) {
	t.Helper()
	_, err := migrate.Write(t.TempDir(), "Marathon", jobs)
	require.NoError(t, err)
	for _, j := range jobs {
		spec, _ := j.Spec.Canonical()
		require.NotContains(t, fmt.Sprint(j.Notes), "please report this", "%s", spec)
	}
}

func TestChecks(t *testing.T) {
	t.Parallel()
	const app = `{"id": "a", "cmd": "x", "portDefinitions": [{"port": 10001, "name": "web"}], `
	requireImport(t, app+`"healthChecks": [{"protocol": "MESOS_HTTP", "port": 8081}]}`,
		"ports:[web]", "health:{http:{port:8081,")
	requireImport(t, app+`"healthChecks": [{"maxConsecutiveFailures": 0}, {"protocol": "TCP"}]}`,
		"ready:{http:{port:web,path:/},interval:1m,timeout:20s,failures:1}", "health:{tcp:")
	requireImport(t, app+`"healthChecks": [{}], "readinessChecks": [{"portName": "web", "path": "/ready"}]}`,
		"health:{http:{port:web,path:/}", "ready:{http:{port:web,path:/ready},interval:30s")
}

func TestEqualPortMappingsInBothPlaces(t *testing.T) {
	t.Parallel()
	const app = `{"id": "/a", "container": {"portMappings": [{"containerPort": 80, "name": "web"}],
		"docker": {"image": "i", "network": "BRIDGE", "portMappings": [{"name": "web", "containerPort": %d}]}}}`
	requireImport(t, fmt.Sprintf(app, 80), "container:80")
	_, err := tryImport(fmt.Sprintf(app, 81))
	require.ErrorContains(t, err, "contradicts container.portMappings")
}

func TestOmittedArtifactGetsOneNote(t *testing.T) {
	t.Parallel()
	jobs, err := tryImport(`{"id": "/a", "container": {"docker": {"image": "i"}},
		"uris": ["file:///etc/docker.tar.bz2"]}`)
	require.NoError(t, err)
	notes := fmt.Sprint(jobs[0].Notes)
	require.Contains(t, notes, "is left out")
	require.NotContains(t, notes, "unpack it")
}
