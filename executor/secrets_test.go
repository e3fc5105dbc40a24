package executor_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

// secretServer is a fake scheduler that serves secrets.
type secretServer struct {
	*httptest.Server
	api.TaskSecrets
	problem atomic.Pointer[api.Problem] // if set, returned instead of the secrets
	vault   atomic.Pointer[loginFunc]   // may be nil
}

// loginFunc logs in to Vault for a task.
type loginFunc func() (*api.VaultAccess, error)

func newSecretServer(t testing.TB, values map[string]string) *secretServer {
	k := &secretServer{}
	k.Values = map[string][]byte{}
	for name, value := range values {
		k.Values[name] = []byte(value)
	}
	k.Server = httptest.NewServer(k)
	t.Cleanup(k.Close)
	return k
}

func (k *secretServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var q api.SecretsRequest
	switch p := k.problem.Load(); {
	case r.URL.Path != api.SecretsPath || json.NewDecoder(r.Body).Decode(&q) != nil || q.Key != "the key":
		w.WriteHeader(http.StatusForbidden)
	case p != nil:
		w.WriteHeader(p.Status)
		_ = json.NewEncoder(w).Encode(p)
	default:
		resp := k.TaskSecrets
		if logIn := k.vault.Load(); logIn != nil {
			var err error
			resp.Vault, err = (*logIn)()
			if err != nil {
				w.WriteHeader(http.StatusServiceUnavailable)
				_ = json.NewEncoder(w).Encode(api.Problem{Detail: err.Error()})
				return
			}
		}
		_ = json.NewEncoder(w).Encode(resp)
	}
}

// withSecrets adds secrets, each written as in a job file.
func withSecrets(d *api.Definition, all map[string]api.Secret) *api.Definition {
	d.Spec.Secrets, d.Key = all, "the key"
	return d
}

// secretDirectories returns the directories in memory with the secrets of a task.
func secretDirectories(t testing.TB, file string) []string {
	found, err := filepath.Glob("/dev/shm/.perigee-secrets-*/" + file)
	require.NoError(t, err)
	return found
}

func TestSecrets_ReachAllProcesses(t *testing.T) {
	t.Parallel()
	k := newSecretServer(t, map[string]string{"DB_PASSWORD": "correct-horse", "all-tls.key": "line 1\nline 2\n"})
	report := func(who string) string {
		return `echo "` + who + ` $DB_PASSWORD $(wc -l < $PERIGEE_SECRETS/all-tls.key)" >> told; `
	}
	d := withSecrets(definition(report("main")+`ls -l $PERIGEE_SECRETS | tail -1; grep core /proc/self/limits; `+
		`cat secrets/all-tls.key; exec sleep 1000`), map[string]api.Secret{
		"DB_PASSWORD": {From: "database#password"},
		"all-tls.key": {From: "tls#key", File: true, Mode: "0440"},
	})
	d.Spec.Setup = []string{report("setup")}
	d.Spec.Sidecars = []api.Sidecar{{Name: "proxy", Command: report("sidecar") + "exec sleep 1000"}}
	d.Spec.Health = &api.Health{Command: &api.CommandCheck{Command: report("health")}}
	d = withHooks(d, api.Hook{Name: "after", Command: report("hook")})
	r := start(t, d, withSchedulers(k.URL))
	r.awaitHealth(true)
	r.eventually("the main process", func() bool {
		return contains(r.file("logs/stdout"), "line 2\n") && contains(r.file("told"), "sidecar")
	})
	require.Len(t, secretDirectories(t, "all-tls.key"), 1)
	info, err := os.Stat(filepath.Dir(secretDirectories(t, "all-tls.key")[0]))
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o700), info.Mode().Perm())
	r.agent.kill("task-1", -1)
	r.await("KILLED")
	require.Equal(t, 0, r.exit())
	for _, who := range []string{"setup", "sidecar", "main", "health", "hook"} {
		require.Contains(t, r.file("told"), who+" correct-horse 2\n")
	}
	require.Regexp(t, `^-r--r----- .* all-tls.key\nMax core file size +1 +1 .*\nline 1\nline 2\n`,
		r.file("logs/stdout"), "and no core dumps")
	require.Empty(t, secretDirectories(t, "all-tls.key"))
	require.NoFileExists(t, filepath.Join(r.sandbox, "secrets"))
	require.NotContains(t, r.stderr.String(), "correct-horse")
}

// A task waits for its secrets and reports why. The wait does not count toward its timeout.
func TestSecrets_AreAwaited(t *testing.T) {
	t.Parallel()
	k := newSecretServer(t, map[string]string{"TOKEN": "abcdef"})
	k.problem.Store(&api.Problem{Status: http.StatusServiceUnavailable, Type: "urn:perigee:vault-unavailable",
		Detail: "Vault at https://vault is sealed"})
	d := withSecrets(definition(`test "$TOKEN" = abcdef`), map[string]api.Secret{"TOKEN": {From: "api#token"}})
	d.Spec.Kind, d.Spec.Timeout = api.KindBatch, api.Duration(2e9)
	r := start(t, d, withSchedulers(k.URL))
	update := r.awaitMatch("the reason", func(s status) bool { return s.Message != "" })
	require.Equal(t, "waits for its secrets: Vault at https://vault is sealed", update.Message)
	require.Equal(t, "STARTING/fetch", update.String())
	k.problem.Store(nil)
	r.await("FINISHED")
	require.Len(t, r.agent.subscriptions(), 1, "no need to ask the agent for another scheduler")
	require.Equal(t, 0, r.exit())
}

func TestSecrets_Unavailable(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		secret api.Secret
		reason string
	}{
		"refused":      {api.Secret{From: "refused#x"}, "the team shop has no secret called refused"},
		"missing file": {api.Secret{From: "file:/none/key"}, "secret KEY: there is no /none/key on this agent"},
		"a directory":  {api.Secret{From: "file:/etc"}, "not a regular file"},
		"binary": {api.Secret{From: "binary#x"},
			"secret KEY: its value has a zero byte, which no variable can have: add file: true"},
		"without Vault": {api.Secret{From: "vault:secret/x#y"}, "the schedulers have no access to Vault"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := newSecretServer(t, map[string]string{"KEY": "a\x00b"})
			if name == "refused" {
				k.problem.Store(&api.Problem{Status: http.StatusConflict, Detail: test.reason})
			}
			r := start(t, withSecrets(definition("echo ran"), map[string]api.Secret{"KEY": test.secret}),
				withSchedulers(k.URL))
			require.Contains(t, r.await("FAILED").Message, test.reason)
			require.Equal(t, 0, r.exit())
			require.NotContains(t, r.file("logs/stdout"), "ran")
		})
	}
}

func TestSecrets_AreHiddenInMessages(t *testing.T) {
	t.Parallel()
	k := newSecretServer(t, map[string]string{"PASSWORD": "correct-horse",
		"key.pem": "BEGIN\n" + strings.Repeat("abcdefgh", 40) + "\nEND\n"})
	const command = `echo "error $PASSWORD"; echo "cannot log in with $PASSWORD" >&2; exit 3`
	d := withSecrets(definition(command), map[string]api.Secret{
		"PASSWORD": {From: "db#password"}, "key.pem": {From: "db#key", File: true}})
	d.Spec.Sidecars = []api.Sidecar{{Name: "key", Command: `sed -n 2p $PERIGEE_SECRETS/key.pem >&2; exit 1`,
		OnExit: api.ExitLeaves, Retries: new(0)}}
	d = withHooks(d, api.Hook{Name: "after", Command: `echo "$PERIGEE_MESSAGE"`})
	r := start(t, d, withSchedulers(k.URL))
	end := r.await("FAILED")
	require.Contains(t, end.Message, "stdout: error ***; its last line on stderr: cannot log in with ***")
	require.Contains(t, r.file("logs/after/stdout"), "cannot log in with ***")
	require.Equal(t, 0, r.exit())
	for _, s := range r.agent.received() {
		require.NotContains(t, string(s.Data)+s.Message, "correct-horse")
		require.NotContains(t, string(s.Data)+s.Message, "abcdefgh", "also if a part is cut off")
	}
	require.NotContains(t, r.stderr.String(), "correct-horse")
}

// The next executor removes the secret files that a killed executor left in tmpfs.
func TestSecrets_LeftByAKilledExecutor(t *testing.T) {
	t.Parallel()
	k := newSecretServer(t, map[string]string{"left-key": "abcdef"})
	d := withSecrets(definition(`exec sleep 1000`), map[string]api.Secret{"left-key": {From: "db#key", File: true}})
	r := start(t, d, withSchedulers(k.URL))
	r.await("RUNNING")
	lives := start(t, d, withSchedulers(k.URL))
	lives.await("RUNNING")
	require.Len(t, secretDirectories(t, "left-key"), 2)
	require.NoError(t, r.cmd.Process.Signal(syscall.SIGKILL))
	<-r.done
	start(t, definition("true")).await("FINISHED")
	require.Len(t, secretDirectories(t, "left-key"), 1, "that of the other task")
}

// A sidecar or hook with an image of its own finds the same secrets, as its own user, wherever its container has them.
func TestSecrets_OfGuests(t *testing.T) {
	t.Parallel()
	testenv.RequireMounts(t)
	k := newSecretServer(t, map[string]string{"DB_PASSWORD": "correct-horse", "guest-key": "abcdef"})
	d := withGuest("true",
		api.Sidecar{Command: `cat /image; echo "$DB_PASSWORD $(cat $PERIGEE_SECRETS/guest-key)"`, OnExit: api.ExitNext})
	d.Spec.User = "nobody"
	r := start(t, withSecrets(d,
		map[string]api.Secret{"DB_PASSWORD": {From: "db#password"}, "guest-key": {From: "db#key", File: true}}),
		withSchedulers(k.URL))
	require.Equal(t, 0, r.exit())
	require.Equal(t, "registry.example.com/guest@sha256:1\ncorrect-horse abcdef\n", r.file("logs/a/stdout"))
	require.Empty(t, secretDirectories(t, "guest-key"))
	require.Zero(t, r.agent.containerCount())
}

// A login is sent only to its own host, even after a redirect.
func TestSecrets_LoginsForArtifacts(t *testing.T) {
	t.Parallel()
	script := []byte("#!/bin/sh\necho hello\n")
	var strangers atomic.Int32
	store := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "" {
			strangers.Add(1)
		}
		content(script)(w, r)
	})
	host := serve(t, func(w http.ResponseWriter, r *http.Request) {
		user, password, _ := r.BasicAuth()
		if r.Header.Get("Authorization") != "Bearer "+r.URL.Query().Get("token") &&
			user+":"+password != "shop:correct-horse" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		http.Redirect(w, r, store.URL+r.URL.Path, http.StatusFound)
	})
	for login, uri := range map[string]string{"shop:correct-horse": host.URL + "/app",
		"abcdef": host.URL + "/app?token=abcdef"} {
		k := newSecretServer(t, nil)
		k.TaskSecrets.Logins = map[string]string{strings.TrimPrefix(host.URL, "http://"): login}
		d := withArtifact("./app", api.Artifact{URI: uri, SHA256: digest(script)})
		d.Key = "the key"
		r := start(t, d, withSchedulers(k.URL))
		require.Equal(t, 0, r.exit())
		require.Equal(t, "hello\n", r.file("logs/stdout"), r.await("FINISHED").Message)
	}
	require.Zero(t, strangers.Load())
}

// Runs that share a container find only their own files. Not even processes of the executor's user can read its memory.
func TestSecrets_InReusedContainer(t *testing.T) {
	t.Parallel()
	testenv.RequireMounts(t)
	k := newSecretServer(t, map[string]string{"TOKEN": "abcdef", "again-key": "secret of a run"})
	run := func(task string) *api.Definition {
		return withSecrets(batch(task,
			`echo "$TOKEN $(cat secrets/again-key)"; ls -d /dev/shm/.perigee-secrets-*/again-key; `+
				`cat /proc/$PPID/environ`), map[string]api.Secret{
			"TOKEN": {From: "api#token"}, "again-key": {From: "api#key", File: true}})
	}
	r := start(t, run("task-1"), withSchedulers(k.URL), option{asNobody: true})
	for i, task := range []string{"task-1", "task-2"} {
		if i > 0 {
			r.launchNext(run(task))
		}
		require.True(t, r.awaitEnd(task).report.Lingers)
		require.Empty(t, secretDirectories(t, "again-key"))
		require.Regexp(t, `^abcdef secret of a run\n/dev/shm/\.perigee-secrets-\w+/again-key\n$`,
			r.file(task+"/logs/stdout"))
		require.Contains(t, r.file(task+"/logs/stderr"), "Permission denied")
	}
	r.shutdown()
}
