package security

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
	"github.com/perigee-sched/perigee/internal/testsupport/s3test"
	"github.com/perigee-sched/perigee/internal/testsupport/vaulttest"
	"github.com/perigee-sched/perigee/scheduler/auth/identity"
	"github.com/perigee-sched/perigee/scheduler/auth/secrets"
)

// issuerSite is a static site for the issuer's files, with the schedulers' key file.
type issuerSite struct{ url, dir, keyFile string }

func newIssuerSite(t *testing.T) *issuerSite {
	s := &issuerSite{dir: t.TempDir(), keyFile: filepath.Join(t.TempDir(), "key")}
	server := httptest.NewServer(http.FileServer(http.Dir(s.dir)))
	t.Cleanup(server.Close)
	s.url = server.URL
	_, err := secrets.AddKey(s.keyFile)
	require.NoError(t, err)
	return s
}

func (s *issuerSite) flags(more ...string) []string {
	return append(more, "--identity-issuer", s.url, "--secrets-key", s.keyFile)
}

// begin starts a scheduler on the shared cluster, and publishes its first key.
func (s *issuerSite) begin(t *testing.T, flags ...string) (*e2e.World, *e2e.Scheduler) {
	require.NoError(t, e2e.Shared.Open())
	process := e2e.Shared.OwnScheduler(t, "identity", s.flags(flags...)...)
	w := e2e.NewWorld(t, process.URL)
	w.Await("", "there is a key", func() bool { return w.CLI("identity", "export", s.dir).Code == 0 })
	return w, process
}

// guide returns a code block of a section of the guide, for this site and the world's team.
func (s *issuerSite) guide(w *e2e.World, section, language string) string {
	page, err := os.ReadFile("../../docs/users/identity.md")
	require.NoError(w, err)
	block := regexp.MustCompile("(?s)\n## " + section + "\n.*?```" + language + "\n(.*?)```").FindSubmatch(page)
	require.NotNil(w, block)
	return strings.NewReplacer("https://id.example.com", s.url, "shop", w.Team).Replace(string(block[1]))
}

func otherTeam(w *e2e.World) *e2e.World {
	other := *w
	other.Team = "other"
	w.Cleanup(other.RemoveAll)
	return &other
}

func claimsOf(w *e2e.World, token string) (claims identity.Claims) {
	w.Helper()
	parts := strings.Split(token, ".")
	require.Len(w, parts, 3, token)
	text, err := base64.RawURLEncoding.DecodeString(parts[1])
	require.NoError(w, err)
	require.NoError(w, json.Unmarshal(text, &claims))
	return claims
}

const printToken = `command: 'read token < "$PERIGEE_IDENTITY_FILE"; echo "$token"'`

func TestIdentity_Vault(t *testing.T) {
	t.Parallel()
	vault, site := vaulttest.Start(t), newIssuerSite(t)
	w, _ := site.begin(t, "--secrets-vault-url", vault.URL, "--secrets-vault-jwt-path", "jwt",
		"--identity-rotation-delay", "0s")
	vault.Shell(site.guide(w, "Vault", "sh"))
	vault.Write("sys/policies/acl/"+w.Team, map[string]string{"policy": `path "kv/api" { capabilities = ["read"] }`})
	vault.Write("kv/api", map[string]string{"password": "correct-horse"})
	const reader = "command: echo $PASSWORD\nsecrets: {PASSWORD: 'vault:kv/api#password'}"
	require.Equal(t, "correct-horse\n", w.RunOutput("reader", reader))

	logIn := func(token string) string {
		resp, err := http.Post(vault.URL+"/v1/auth/jwt/login", "application/json",
			strings.NewReader(fmt.Sprintf(`{"role": "perigee-%s", "jwt": %q}`, w.Team, strings.TrimSpace(token))))
		require.NoError(t, err)
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		return string(body)
	}
	const printer = "identity: {audience: vault}\n" + printToken
	own, other := w.RunOutput("own", printer), otherTeam(w)
	require.Contains(t, logIn(own), "client_token")
	require.Contains(t, logIn(other.RunOutput("own", printer)), `claim \"team\" does not match`)
	other.Must("deploy",
		other.JobFile("reader", "job: JOB\nkind: batch\nresources: {cpus: 0.05, memory: 32MiB}\n"+reader))
	other.Must("run", other.JobName("reader"))

	w.Must("identity", "key", "create")
	w.Must("identity", "export", site.dir)
	w.Await("", "the key is rotated", func() bool { return strings.Contains(w.Must("identity", "show"), "retired") })
	require.Equal(t, "correct-horse\n", w.Must("run", w.JobName("reader"), "--logs"))
	require.Contains(t, logIn(own), "client_token", "tokens of the retired key stay valid")
	w.Await(other.JobName("reader"), "a team without a role waits", func() bool {
		return strings.Contains(w.Must("explain", other.JobName("reader")), "auth/jwt/role/perigee-other")
	})
}

func TestIdentity_MinIO(t *testing.T) {
	t.Parallel()
	site := newIssuerSite(t)
	w, _ := site.begin(t)
	minio := s3test.Start(t, strings.Fields(site.guide(w, "MinIO", "sh"))...)
	policy := strings.Replace(site.guide(w, "MinIO", "json"), "assets", s3test.Path, 1)
	require.NoError(t, minio.AddPolicy("perigee", policy))
	s3put := filepath.Join(e2e.Built.Dir, program.UniqueName("s3put"))
	require.NoError(t, program.Command(".", append(os.Environ(), "CGO_ENABLED=0"),
		"go", "build", "-trimpath", "-ldflags", "-s -w", "-o", s3put, "./testdata/s3put"))
	job := fmt.Sprintf(`identity: {aws_role: "arn:minio:iam:::role/oxnUw3DAuQF1uggjXGxI2AmW8IA"}
env: {AWS_ENDPOINT_URL_STS: %q, AWS_REGION: us-east-1, AWS_EC2_METADATA_DISABLED: "true"}
command: %s $AWS_ENDPOINT_URL_STS/%s/object`, minio.URL, s3put, s3test.Path)
	require.Equal(t, "WebIdentityCredentials 200 OK\n", w.RunOutput("put", job))
	require.Equal(t, "WebIdentityCredentials 403 Forbidden\n", otherTeam(w).RunOutput("put", job))
}

func TestIdentity_BelongsToOneTask(t *testing.T) {
	t.Parallel()
	w, _ := newIssuerSite(t).begin(t)
	job := w.JobName("run")
	first := strings.Fields(w.RunOutput("run", `identity: {audience: a, audiences: {more: b}}
command: 'echo $PPID $PERIGEE_SECRETS $(stat -Lc %a secrets secrets/more.jwt) $(cat secrets/more.jwt)'`))
	require.Equal(t, []string{"700", "400"}, first[2:4])
	claims := claimsOf(w, first[4])
	require.Equal(t, []string{"perigee", w.Team, "test", job, job, w.LastTask(job).ID, "b"}, append([]string{
		claims.Cluster, claims.Team, claims.Stage, claims.Job, claims.Subject, claims.Task}, claims.Audience...))
	w.Await(job, "an executor is reused", func() bool {
		previous := first
		first = strings.Fields(w.Must("run", job, "--logs"))
		require.NotEqual(t, claimsOf(w, previous[4]).Task, claimsOf(w, first[4]).Task)
		require.NoDirExists(t, previous[1])
		return previous[0] == first[0]
	})

	w.Must("deploy", w.JobFile("flow", `job: JOB
kind: workflow
tasks:
  leak:
    identity: {audience: a}
    command: 'echo "token $(cat secrets/identity.jwt)" >&2; exit 1'
    resources: {cpus: 0.05, memory: 32MiB}`))
	w.Must("run", w.JobName("flow"))
	require.Contains(t, w.AwaitFailure(w.JobName("flow--leak")).Message, "on stderr: …***")

	w.Must("deploy", filepath.Join(e2e.Built.Examples, "identity.yaml"))
	require.Regexp(t, `^\{.*"sub":"web/devel/identity".*\}\n$`, w.Must("run", "web/devel/identity", "--logs"))
	w.Must("job", "remove", "--yes", "web/devel/identity")
}

func TestIdentity_InImages(t *testing.T) {
	e2e.RequireImages(t)
	e2e.RequireDocker(t)
	t.Parallel()
	w, _ := e2e.BeginWithEngine(t, mesostest.AgentOptions{Images: true}, newIssuerSite(t).flags()...)
	image := e2e.PushGuest(w, func(i *registrytest.Image) { i.User = "1234" })
	for name, hook := range map[string]string{"mesos": "image: " + image + ", ", "docker": ""} {
		token := w.RunOutput(name, fmt.Sprintf("identity: {audience: a}\nimage: %s\ncontainerizer: %s\n%s\n"+
			"after: [{name: hook, %s%[3]s}]", image, name, printToken, hook))
		task := w.LastTask(w.JobName(name)).ID
		require.Equal(t, task, claimsOf(w, token).Task)
		require.Equal(t, token, w.Must("logs", task, "--process", "hook"))
	}
}

func TestIdentity_RecoversFromALostKey(t *testing.T) {
	t.Parallel()
	site := newIssuerSite(t)
	w, process := site.begin(t, "--identity-ttl", "10s")
	job := w.JobName("site")
	const spec = "job: JOB\nidentity: {audience: a}\nresources: {cpus: 0.05, memory: 32MiB}\n"
	w.Must("deploy", w.JobFile("site", spec+"kind: service\nready: {after: 100ms}\ncommand: sleep 1000"))
	old := w.AllTasks(job)[0].ID
	for path, isServed := range map[string]bool{"logs/stdout": true, "secrets/identity.jwt": false} {
		resp, err := http.Get(w.URL + "/v1/tasks/" + old + "/files/download?path=" + path)
		require.NoError(t, err)
		resp.Body.Close()
		require.Equal(t, isServed, resp.StatusCode == http.StatusOK, "%s: %s", path, resp.Status)
	}

	require.NoError(t, os.WriteFile(site.keyFile, []byte(secrets.NewKey()), 0o600))
	require.NoError(t, process.Restart(w.Ctx))
	require.Regexp(t, `workload identity +at risk\n.* cannot be decrypted`, w.CLI("status").Stdout)
	file := w.JobFile("run", spec+"kind: batch\n"+printToken)
	plan := w.CLI("plan", file)
	require.Contains(t, plan.Stdout+plan.Stderr, "new tasks will wait for their identity")
	w.Must("deploy", file)
	w.Must("run", w.JobName("run"))
	w.Await(w.JobName("run"), "it explains the wait", func() bool {
		return strings.Contains(w.Must("explain", w.JobName("run")), "waits for its identity: signing key")
	})
	require.Len(t, w.AllTasks(job), 1, "a replacement could not start either")

	var key api.SigningKey
	require.NoError(t, json.Unmarshal([]byte(w.Must("identity", "key", "create", "-o", "json")), &key))
	w.Must("identity", "key", "activate", "--yes", key.ID)
	require.Contains(t, w.Must("identity", "key", "show", key.ID), "active")
	w.Await(w.JobName("run"), "it gets a token", func() bool { return w.CLI("logs", w.JobName("run")).Stdout != "" })
	w.Await(job, "the instance is replaced", func() bool {
		return slices.ContainsFunc(w.AllTasks(job), func(t api.Task) bool {
			return t.ID != old && t.State == "running"
		})
	})
}

// The command line in a task needs no setup, also with TLS, and the next leader renews its token.
func TestIdentity_CallsTheAPIAcrossAFailover(t *testing.T) {
	t.Parallel()
	const job, code = "web/devel/robot", "correct-horse-battery-staple"
	g := e2e.StartSecureCluster(t, 2, newIssuerSite(t).flags("--identity-ttl", "16s", "--access-init-code", code)...)
	leader, next := g.Schedulers[0], g.Schedulers[1]
	admin := g.Must(leader, "", "token", "init", "--code", code)
	file := filepath.Join(t.TempDir(), "job.yaml")
	require.NoError(t, os.WriteFile(file, []byte("job: "+job+`
kind: service
identity: {api: true}
ready: {after: 100ms}
resources: {cpus: 0.2, memory: 256MiB}
command: sleep 1000`), 0o600))
	g.Must(leader, admin, "deploy", file)
	g.Must(leader, admin, "identity", "grant", "create", job, "web", "deployer", "--stage", "devel")
	inTask := func(at *e2e.SecureScheduler, args ...string) e2e.Result {
		return g.CLI(at, admin, append([]string{"exec", job + "/0", "--"}, args...)...)
	}
	r := inTask(leader, e2e.Built.Perigee, "token", "whoami")
	require.Regexp(t, `^web/devel/robot \(task \S+\)\s+deployer of web in devel`, r.Stdout, r.Stderr)

	require.NoError(t, leader.End(g.Ctx, syscall.SIGTERM))
	seen := map[string]bool{}
	require.Eventually(t, func() bool {
		if r = inTask(next, "cat", "secrets/perigee.jwt"); r.Code == 0 {
			seen[r.Stdout] = true
		}
		return len(seen) > 1
	}, e2e.Timeout, 500*time.Millisecond, "the token is renewed")
	whoami := inTask(next, e2e.Built.Perigee, "token", "whoami")
	require.Contains(t, whoami.Stdout, "deployer of web", "the task has the URLs of both schedulers: %s", whoami.Stderr)
	require.Contains(t, g.Must(next, r.Stdout, "identity", "grant", "show", job), "deployer")
	g.Must(next, admin, "identity", "grant", "remove", job, "web")
	requireDenied(g, "is granted nothing", next, r.Stdout, "scale", job, "2")
}
