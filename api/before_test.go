package api_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func decodeWithBefore(name, before, rest string) (*api.Spec, error) {
	return api.DecodeSpec([]byte(`{"job": "shop/prod/` + name + `", "kind": "service", "image": "shop:2",
		"entrypoint": ["./shop"], "args": ["serve"], "resources": {"cpus": 1, "memory": "1GiB"},
		"update": {"before": ` + before + `}` + rest + `}`))
}

func TestBefore_Commands(t *testing.T) {
	for before, want := range map[string][]string{
		`"./migrate up"`:                   {"./migrate up"},
		`{"command": "./migrate up"}`:      {"./migrate up"},
		`["./migrate", "up"]`:              {"", "./migrate", "up"},
		`{"command": ["./migrate", "up"]}`: {"", "./migrate", "up"},
		`{"args": ["migrate"]}`:            {"", "./shop", "migrate"},
	} {
		s, err := decodeWithBefore("web", before, "")
		require.NoError(t, err, before)
		job := s.BeforeJob()
		require.Equal(t, want, append(append([]string{job.Command}, job.Entrypoint...), job.Args...), before)
		require.Empty(t, job.Validate(), before)
	}
}

func TestBefore_InheritsAllButWhatInstancesHold(t *testing.T) {
	s, err := decodeWithBefore("web", `{"command": "./migrate", "retries": 2, "sidecars": ["proxy"],
		"secrets": {"DB": "db#owner"}}`, `, "instances": 3, "env": {"DB": "x", "MODE": "a"}, "files": {"a": "b"},
		"ports": {"http": {"container": 80, "host": 8080}}, "health": {"tcp": {"port": "http"}},
		"sidecars": [{"name": "proxy", "command": "p"}, {"name": "shipper", "command": "s"}], "limits": {"host": 1},
		"volumes": [{"name": "data", "path": "/data", "size": "1GiB"}, {"path": "/d", "same_as": "/data"},
		{"path": "/scratch"}]`)
	require.NoError(t, err)
	job, err := s.BeforeJob().Canonical()
	require.NoError(t, err)
	require.JSONEq(t, `{"job": "shop/prod/web--before", "kind": "batch", "image": "shop:2", "command": "./migrate",
		"env": {"MODE": "a"}, "secrets": {"DB": {"from": "db#owner"}}, "files": {"a": {"content": "b"}},
		"ports": ["http"], "port_mappings": {"http": {"container": 80}}, "volumes": [{"path": "/scratch"}],
		"sidecars": [{"name": "proxy", "command": "p"}], "resources": {"cpus": 1, "memory": "1GiB"},
		"retries": 2, "timeout": "10m", "max_running": 1, "isolation": "fresh"}`, string(job))
	require.Equal(t, 8080, s.PortMappings["http"].Host, "the service is unchanged")
	require.Contains(t, strings.Join(s.Warnings(), "\n"), "update.before runs without the persistent volumes")
}

func TestBefore_Problems(t *testing.T) {
	for before, want := range map[string]string{
		`{}`:                                          "update.before.command",
		`{"command": "m", "retries": -1}`:             "update.before.retries",
		`{"command": "m", "timeout": "0s"}`:           "update.before.timeout",
		`{"command": "m", "sidecars": ["a"]}`:         "update.before.sidecars[0]",
		`{"command": "m", "resources": {"cpus": 1}}`:  "update.before.resources.memory",
		`{"command": "m", "secrets": {"A": "b/c#d"}}`: "update.before.secrets.A.from",
	} {
		_, err := decodeWithBefore("web", before, "")
		require.ErrorContains(t, err, want)
	}
	_, err := decodeWithBefore(strings.Repeat("a", 55), `"m"`, "")
	require.NoError(t, err)
	_, err = decodeWithBefore(strings.Repeat("a", 56), `"m"`, "")
	require.ErrorContains(t, err, "may have 55 characters")
}
