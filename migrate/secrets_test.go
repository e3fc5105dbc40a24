package migrate

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestReportSecrets(t *testing.T) {
	t.Parallel()
	report := func(s api.Spec) (subjects []string, details string) {
		s.Job = "shop/prod/web"
		j := &Job{Spec: &s}
		j.ReportSecrets(map[string]string{"env.API_TOKEN": "run.env.API_TOKEN"})
		for _, n := range j.Notes {
			require.Equal(t, Decide, n.Urgency)
			subjects, details = append(subjects, n.Subject), details+n.Detail
		}
		return subjects, details
	}
	subjects, details := report(api.Spec{
		Command: `serve --port $PORT --password hunter2`, Args: []string{"--password", "hunter2"},
		Env:       map[string]string{"DB": "postgres://shop:hunter2@db", "API_TOKEN": "$hunter2"},
		Artifacts: []api.Artifact{{URI: "https://ann:hunter2@example.com/a"}},
		Files:     map[string]api.ConfigFile{"conf": {Content: "password: hunter2"}},
		Sidecars:  []api.Sidecar{{Command: "export API_TOKEN=hunter2; ship"}},
	})
	require.ElementsMatch(t, []string{"command", "args", "env.DB", "run.env.API_TOKEN", "artifacts[0].uri",
		"files.conf.content", "sidecars[0].command"}, subjects)
	require.Contains(t, details, "`perigee secret set shop/prod-web DB=-`")
	require.Contains(t, details, "the entry `DB: prod-web#DB` to `secrets`")
	require.Contains(t, details, "`PASSWORD: prod-web#PASSWORD`")
	require.Contains(t, details, "`PASSWORD_3: prod-web#PASSWORD_3`", "each field may have another password")
	require.NotContains(t, details, "hunter2")

	subjects, _ = report(api.Spec{
		Command: `serve --password "$DB_PASSWORD" --token=$(cat token) postgres://shop:${DB_PASSWORD}@db`,
		Args:    []string{"--password", "$(DB_PASSWORD)"},
		Env:     map[string]string{"DB_PASSWORD_FILE": "/run/password", "API_TOKEN": ""},
		Files:   map[string]api.ConfigFile{"logo": {Base64: "AAAA"}},
	})
	require.Empty(t, subjects)

	subjects, _ = report(api.Spec{
		Command: "redis-server --requirepass hunter2", Args: []string{"--masterauth", "hunter2"},
		Env: map[string]string{"DB_PW": "x", "REDISCLI_AUTH": "x", "DSN": "u:hunter2@tcp(db:3306)/d",
			"PWD": "/app", "AUTH_URL": "https://example.com", "AUTH_ENABLED": "true", "USE_AUTH": "1",
			"OPEN_DSN": "mysql://u@tcp(db)/d"},
		Sidecars: []api.Sidecar{{Command: `DB_PW=$A redis-server --requirepass "$B" --masterauth ""`}},
	})
	require.ElementsMatch(t, []string{"command", "args", "env.DB_PW", "env.REDISCLI_AUTH", "env.DSN"}, subjects)
}
