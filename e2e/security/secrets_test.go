package security

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
	"github.com/perigee-sched/perigee/internal/testsupport/vaulttest"
	"github.com/perigee-sched/perigee/scheduler/auth/secrets"
)

// A task gets what it names from Perigee's store and from Vault, in an image as well. It waits until its team has a
// login there.
func TestSecrets(t *testing.T) {
	t.Parallel()
	vault := vaulttest.Start(t)
	require.NoError(t, e2e.Shared.Open())
	key, logins := filepath.Join(t.TempDir(), "key"), filepath.Join(t.TempDir(), "logins")
	require.NoError(t, os.WriteFile(key, []byte(secrets.NewKey()+"\n"), 0o600))
	require.NoError(t, os.WriteFile(logins, nil, 0o600))
	s := e2e.Shared.OwnScheduler(t, "secrets", "--secrets-key", key, "--secrets-vault-url", vault.URL,
		"--secrets-vault-logins", logins)
	w := e2e.NewWorld(t, s.URL)
	resp, err := http.Post(w.URL+"/v1/secrets/"+w.Team+"/database", "application/json",
		strings.NewReader(`{"fields": {"password": "correct-horse"}}`))
	require.NoError(t, err)
	resp.Body.Close()
	require.Equal(t, http.StatusCreated, resp.StatusCode)
	vault.Write("secret/data/shop/tls", map[string]any{"data": map[string]string{"key": "battery-staple"}})

	const job = `
job: JOB
kind: batch
command: 'read key < "$PERIGEE_SECRETS/tls.key"; read same < "$MESOS_SANDBOX/secrets/tls.key"; echo "$DB_PASSWORD, $key, $same"'
secrets:
  DB_PASSWORD: database#password
  tls.key: {from: vault:secret/data/shop/tls#key, file: true}
resources: {cpus: 0.05, memory: 16MiB}
`
	w.Must("deploy", w.JobFile("plain", job))
	w.Must("run", w.JobName("plain"))
	w.Await(w.JobName("plain"), "the task says what it waits for", func() bool {
		found := w.AllTasks(w.JobName("plain"))
		return len(found) == 1 && strings.Contains(w.Must("task", "show", found[0].ID),
			"waits for its secrets: team "+w.Team+" has no login for Vault")
	})
	role, secret := vault.Role("shop", time.Minute, time.Hour, "secret/data/shop")
	require.NoError(t,
		os.WriteFile(logins, fmt.Appendf(nil, "%s: {role_id: %s, secret_id: %s}\n", w.Team, role, secret), 0o600))
	w.Await(w.JobName("plain"), "the run has its secrets", func() bool {
		return strings.Contains(w.CLI("logs", w.JobName("plain")).Stdout,
			"correct-horse, battery-staple, battery-staple\n")
	})

	if err := e2e.CheckImages(); err != nil {
		t.Logf("no test in a container image: %v", err)
		return
	}
	image := e2e.PushGuest(w, func(*registrytest.Image) {})
	hook := "after: [{name: guest, image: " + image +
		`, command: 'read key < "$MESOS_SANDBOX/secrets/tls.key"; echo "$key"'}]`
	w.Must("deploy", w.JobFile("inside", strings.Replace(job, "kind:", "image: "+image+"\nkind:", 1)+hook))
	w.Must("run", w.JobName("inside"), "--wait")
	require.Contains(t, w.Must("logs", w.JobName("inside")), "correct-horse, battery-staple, battery-staple\n")
	require.Equal(t, "battery-staple\n", w.Must("logs", w.LastTask(w.JobName("inside")).ID, "--process", "guest"),
		"the link works in other images")
}
