package marathon

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/scheduler/discovery"
)

var ownerOf = config.Marathon{Apps: "/shop=shop/prod"}.Owners()

func seesAll(string) bool { return true }

// web returns a variant of /shop/web. A port's number follows from its name: a is 1, b is 2.
func web(tasks int, ports string, labels ...string) variant {
	v := variant{spec: &api.Spec{Job: "shop/prod/web", Ports: strings.Fields(ports),
		Labels: map[string]string{"marathon.id": "/shop/web"}}}
	for _, label := range labels {
		name, value, _ := strings.Cut(label, "=")
		v.spec.Labels[name] = value
	}
	numbers := map[string]uint32{"a": 1, "b": 2, "c": 3}
	for i := range tasks {
		v.instances = append(v.instances, discovery.Instance{Task: fmt.Sprint("t", i), Host: "h", Ports: numbers})
	}
	return v
}

func oldApps(t *testing.T, apps string) []app {
	old, err := decodeApps(strings.NewReader(`{"apps":[`+apps+`]}`), maxListBytes)
	require.NoError(t, err)
	return old
}

func taskPorts(s *snapshot) (text string) {
	for _, t := range s.entries[0].Tasks {
		text += fmt.Sprint(t.Ports)
	}
	return text
}

func TestSnapshot_TranslatesAService(t *testing.T) {
	v := web(1, "a", "HAPROXY_GROUP=external", "marathon.port.0.service=10001", "marathon.port.0.name=www",
		"marathon.port.0.label.metrics=/m")
	require.NoError(t, json.Unmarshal([]byte(`{"image":"docker.io/library/web:1@sha256:0a",
		"env":{"A":"b","BAMBOO_TCP_PORT":"1080","BAMBOO_PASSWORD":"hunter2"},"port_mappings":{"a":{"container":80}},
		"health":{"http":{"port":"a","path":"/up"},"interval":"200ms","timeout":"2s","startup":"1m","failures":3}}`),
		v.spec))
	require.JSONEq(t, `{"id":"/shop/web","labels":{"HAPROXY_GROUP":"external"},"instances":1,"tasksRunning":1,
		"versionInfo":{"lastScalingAt":"0001-01-01T00:00:00.000Z"},"networks":[{"mode":"container/bridge"}],
		"container":{"docker":{"image":"web:1"},"portMappings":[
			{"servicePort":10001,"containerPort":80,"name":"www","protocol":"tcp","labels":{"metrics":"/m"}}]},
		"healthChecks":[{"protocol":"MESOS_HTTP","path":"/up","portIndex":0,"gracePeriodSeconds":60,
			"intervalSeconds":1,"timeoutSeconds":2,"maxConsecutiveFailures":3},
			{"protocol":"HTTP","path":"/up","portIndex":0,"gracePeriodSeconds":60,
			"intervalSeconds":1,"timeoutSeconds":2,"maxConsecutiveFailures":3}],
		"ports":[10001],"env":{"BAMBOO_TCP_PORT":"1080"},
		"tasks":[{"id":"t0","appId":"/shop/web","host":"h","ports":[1],"state":"TASK_RUNNING",
			"startedAt":"0001-01-01T00:00:00.000Z","healthCheckResults":[{"alive":true},{"alive":true}]}]}`,
		string(buildSnapshot([]variant{v}, nil, ownerOf).entries[0].json))

	v.spec.Health.HTTP.Path = "/up?token=hunter2"
	text := string(buildSnapshot([]variant{v}, nil, ownerOf).entries[0].json)
	require.Contains(t, text, "MESOS_TCP")
	require.NotContains(t, text, "hunter2")
}

func TestSnapshot_PortsMatchDuringADeploy(t *testing.T) {
	for name, c := range map[string]struct {
		before, after variant
		want          string
	}{
		"reordered":             {web(2, "a b"), web(1, "b a"), "[1 2][1 2][1 2]"},
		"reordered, mostly new": {web(1, "a b"), web(2, "b a"), "[2 1][2 1][2 1]"},
		"added in front":        {web(1, "a"), web(2, "b a"), "[1][1][1]"},
		"removed":               {web(2, "a b"), web(1, "b"), "[2][2][2]"},
		"renamed":               {web(1, "a b"), web(1, "c b"), "[1 2][3 2]"},
		"renamed and moved": {
			web(1, "a", "marathon.port.0.service=80"), web(1, "b c", "marathon.port.1.service=80"), "[1][3]"},
	} {
		s := buildSnapshot([]variant{c.before, c.after}, nil, ownerOf)
		require.Equal(t, c.want, taskPorts(s), name)
		require.Empty(t, s.problems, name)
	}
}

func TestSnapshot_RejectsAppsOfOthers(t *testing.T) {
	for label, want := range map[string]string{
		"marathon.id=/bank":             "put /bank=shop/prod first in marathon.apps",
		"marathon.id=/shop/../bank":     "is not an app's ID",
		"HAPROXY_DEPLOYMENT_GROUP=bank": "does not own app /bank",
	} {
		s := buildSnapshot([]variant{web(1, "a", label)}, oldApps(t, `{"id":"/bank"}`), ownerOf)
		require.Len(t, s.entries, 1)
		require.Empty(t, s.entries[0].Tasks)
		require.Contains(t, s.problems[0].Message, want)
	}
}

func TestSnapshot_JoinsTheOldMarathon(t *testing.T) {
	const running = `,"tasks":[{"id":"old","ports":[8,9],"state":"TASK_RUNNING"}]`
	for _, c := range []struct{ fields, ports, problem string }{
		{`"requirePorts":true,"portDefinitions":[{"port":81},{"port":80}]` + running, "[8 9][2 1]", ""},
		{`"container":{"docker":{"portMappings":[{"hostPort":8},{"servicePort":82}]}}` + running, "[8 9][1 2]", ""},
		{`"portDefinitions":[{},{},{}]` + running, "[8 9]", "lack a port"},
		{`"networks":[{"mode":"container"}]` + running, "[8 9]", "container network"},
		{`"networks":[{"mode":"container"}]`, "[1 2]", ""},
	} {
		text := `{"id":"/shop/web","cmd":"hunter2",
			"env":{"A":"hunter2","BAMBOO_TCP_PORT":"1080","BAMBOO_KEY":{"secret":"hunter2"}},` + c.fields + `}`
		old := oldApps(t, text)
		v := web(1, "a b", "marathon.port.0.service=80", "marathon.port.1.service=81")
		s := buildSnapshot([]variant{v}, old, ownerOf)
		require.Equal(t, c.ports, taskPorts(s), text)
		require.Equal(t, c.problem == "", len(s.problems) == 0, text)
		require.Contains(t, fmt.Sprint(s.problems), c.problem)
		require.Equal(t, s.entries[0].source != "perigee", s.entries[0].Env["BAMBOO_TCP_PORT"] == "1080")
		require.NotRegexp(t, "hunter2|hostPort|requirePorts", string(s.entries[0].json))
		require.Equal(t, oldApps(t, text), old, "the next snapshot uses them again")
	}
}

func TestSnapshot_AssignsServicePorts(t *testing.T) {
	variants := []variant{web(1, "a", "marathon.port.0.service=http")}
	s := buildSnapshot(variants, nil, nil)
	require.Contains(t, s.problems[0].Message, `"http" is not a port`)
	first := s.entries[0].PortDefinitions[0].Port
	require.GreaterOrEqual(t, first, firstServicePort)
	s = buildSnapshot(variants, oldApps(t, fmt.Sprintf(`{"id":"/z","portDefinitions":[{"port":%d}]}`, first)), nil)
	require.NotEqual(t, first, s.entries[0].PortDefinitions[0].Port)

	greedy := app{ID: "/z"}
	for i := range servicePortCount {
		greedy.PortDefinitions = append(greedy.PortDefinitions, port{Port: firstServicePort + i})
	}
	require.Contains(t, buildSnapshot(variants, []app{greedy}, nil).problems[1].Message, "no service port is free")
}

// BenchmarkApps has 2,000 apps with 5 tasks and 2 ports each.
func BenchmarkApps(b *testing.B) {
	var variants []variant
	for i := range 2000 {
		variants = append(variants, web(5, "a b", fmt.Sprint("marathon.id=/shop/web", i), "HAPROXY_GROUP=external"))
	}
	s := buildSnapshot(variants, nil, ownerOf)
	b.Run("build", func(b *testing.B) {
		for b.Loop() {
			buildSnapshot(variants, nil, ownerOf)
		}
	})
	b.Run("write", func(b *testing.B) {
		for b.Loop() {
			writeApps(io.Discard, s, seesAll)
		}
	})
}

func TestSnapshot_ReportsASharedServicePort(t *testing.T) {
	problems := func(group string) []Problem {
		first := web(1, "a", "HAPROXY_GROUP=external", "marathon.port.0.service=10001")
		second := web(1, "a", "HAPROXY_GROUP="+group, "marathon.port.0.service=10001", "marathon.id=/shop/cart")
		second.spec.Job = "shop/prod/cart"
		return buildSnapshot([]variant{first, second}, nil, ownerOf).problems
	}
	const message = `another app has the service port 10001 in the group "external": change marathon.port.N.service`
	require.Equal(t, []Problem{{"shop/prod/cart", message}, {"shop/prod/web", message}}, problems("external"))
	require.Empty(t, problems("internal"))
}
