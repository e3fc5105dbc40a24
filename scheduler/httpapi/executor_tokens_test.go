package httpapi_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/auth/identity"
	"github.com/perigee-sched/perigee/scheduler/auth/secrets"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
	"github.com/perigee-sched/perigee/scheduler/store/journal/memory"
)

const (
	robot        = "shop/prod/robot"
	robotGrants  = "/v1/identity/grants/" + robot
	ownStage     = `{"team": "shop", "role": "deployer", "stages": ["prod"]}`
	withIdentity = `{"kind":"service","command":"./serve","resources":{"cpus":0.1,"memory":"64MiB"},` +
		`"identity":{"api":true,"audience":"other"}}`
)

// withIssuer gives a world with secret keys an issuer, without a signing key.
func withIssuer(w *world) {
	w.options.Issuer = identity.New(identity.Options{URL: "https://id.example.com", Keys: w.options.Keys})
}

// identityWorld has a signing key, and a task of robot.
type identityWorld struct {
	*world
	file                    keyFile
	ahead                   atomic.Int64 // of the issuer's clock
	secretsKey, admin, task string
}

func beginIdentity(t testing.TB) *identityWorld {
	w := &identityWorld{secretsKey: secrets.NewKey()}
	w.file.set(t, w.secretsKey)
	issuer := identity.New(identity.Options{URL: "https://id.invalid", TTL: time.Hour, Keys: w.file.keys.Load,
		Now: func() time.Time { return time.Now().Add(time.Duration(w.ahead.Load())) }})
	w.world = beginWithConfig(t, new(memory.Storage), core.Config{Policy: admit.Policy{Identity: true}},
		withAccess(httpapi.ReadsTeam), w.file.open, func(w *world) { w.options.Issuer = issuer })
	w.admin = w.token("admin", "*")
	w.do("GET", api.IssuerKeysPath, "").problem(http.StatusServiceUnavailable)
	w.createKey()
	w.must("PUT", "/v1/jobs/"+robot, withIdentity, w.admin)
	w.task = w.someTask(robot)
	require.NotEmpty(w, w.engine.View().Task(w.task).Agent, "it is launched")
	return w
}

// createKey returns the path of a new signing key.
func (w *identityWorld) createKey() string {
	issuer, err := w.clientWith(w.admin).CreateSigningKey(ctx, client.WriteOptions{})
	require.NoError(w, err)
	return "/v1/identity/keys/" + issuer.Keys[len(issuer.Keys)-1].ID
}

func (w *identityWorld) proof(task string) string {
	return w.options.Keys().Proof(core.TaskKey(w.engine.View().Cluster(), task))
}

func (w *identityWorld) renew(task, key string) response {
	return w.do("POST", api.IdentityTokensPath, fmt.Sprintf(`{"task": %q, "key": %q, "renewal": true}`, task, key))
}

func (w *identityWorld) tokens(key string) (out api.IdentityTokens) {
	w.Helper()
	a := w.renew(w.task, key)
	require.Equal(w, http.StatusOK, a.status, a.body)
	require.NoError(w, json.Unmarshal([]byte(a.body), &out))
	return out
}

func (w *identityWorld) bearer(file string) string {
	return "Authorization: Bearer " + string(w.tokens(w.proof(w.task)).Tokens[file])
}

func (w *identityWorld) requireError(status int, detail, method, path, body, header string) {
	w.Helper()
	p := w.do(method, path, body, header).problem(status)
	require.ErrorContains(w, &p, detail)
}

func TestIdentity_OnlyForTheExecutorOfALiveTask(t *testing.T) {
	bubble.Run(t, testIdentity_OnlyForTheExecutorOfALiveTask)
}
func testIdentity_OnlyForTheExecutorOfALiveTask(t *testing.T) {
	w := beginIdentity(t)
	w.must("PUT", "/v1/jobs/web/prod/hello", service, w.admin)
	other := w.someTask("web/prod/hello")
	for _, key := range []string{"", w.proof(other), core.TaskKey(w.engine.View().Cluster(), w.task)} {
		w.renew(w.task, key).problem(http.StatusForbidden)
	}
	require.Contains(t, w.renew(other, w.proof(other)).problem(http.StatusConflict).Detail, "has no identity")
	w.must("POST", api.IdentityTokensPath, fmt.Sprintf(`{"task": %q, "key": %q}`, w.task, w.proof(w.task)), "X-None: x")
	w.tokens(w.proof(w.task))
	log := w.must("GET", "/v1/audit?operation=read-secrets", "", w.admin).body
	require.Equal(t, 1, strings.Count(log, `"identity:other"`), log)
	w.end(w.task, 1)
	require.Contains(t, w.renew(w.task, w.proof(w.task)).problem(http.StatusConflict).Detail, "has ended")
	require.Contains(t, w.must("GET", "/metrics", "", w.admin).body, `identity_requests_total{result="rejected"} 5`)
}

func TestIdentity_InTheAPI(t *testing.T) { bubble.Run(t, testIdentity_InTheAPI) }
func testIdentity_InTheAPI(t *testing.T) {
	w := beginIdentity(t)
	token, foreign := w.bearer("perigee.jwt"), w.bearer("identity.jwt")
	w.requireError(403, "is granted nothing", "GET", "/v1/jobs", "", token)
	require.Contains(t, w.must("POST", "/v1/jobs/"+robot+"/plan", withIdentity, w.admin).body, "has no role yet")
	w.must("POST", robotGrants, ownStage, w.admin)
	require.NotContains(t, w.must("POST", "/v1/jobs/"+robot+"/plan", withIdentity, w.admin).body, "has no role yet")
	w.must("PUT", "/v1/jobs/shop/prod/site", withIdentity, token)
	require.Contains(t, w.must("GET", "/v1/audit", "", w.admin).body, robot+" (task "+w.task+")")
	w.requireError(403, "requires deployer of web", "PUT", "/v1/jobs/web/prod/site", service, token)
	w.requireError(401, "another audience", "GET", "/v1/jobs", "", foreign)
	damaged := token[:strings.LastIndex(token, ".")] + foreign[strings.LastIndex(foreign, "."):]
	w.requireError(401, "not valid", "GET", "/v1/jobs", "", damaged)

	w.task = w.someTask("shop/prod/site")
	w.requireError(403, "is granted nothing", "GET", "/v1/jobs", "", w.bearer("perigee.jwt"))
}

func TestIdentity_RevocationEndsStreams(t *testing.T) {
	bubble.Run(t, testIdentity_RevocationEndsStreams)
}
func testIdentity_RevocationEndsStreams(t *testing.T) {
	for reason, revoke := range map[string]func(*identityWorld){
		"has ended": func(w *identityWorld) { w.end(w.task, 1) },
		"a role of": func(w *identityWorld) { w.must("DELETE", robotGrants, "", w.admin) },
		"signing key": func(w *identityWorld) {
			old := w.engine.View().SigningKeys().Active().Id
			w.must("POST", w.createKey()+"/activate", "", w.admin)
			w.must("DELETE", "/v1/identity/keys/"+old, "", w.admin)
		},
	} {
		w := beginIdentity(t)
		w.must("POST", robotGrants, ownStage, w.admin)
		token := w.bearer("perigee.jwt")
		next := w.lines("?type=secret.removed", token)
		revoke(w)
		require.Contains(t, []int{401, 403}, w.do("GET", "/v1/jobs", "", token).status, reason)
		for n := 0; !strings.Contains(next(), reason); n++ {
			require.Less(t, n, 12, "the stream continues")
		}
	}
}

func TestIdentity_ClientReadsTheRenewedFile(t *testing.T) {
	bubble.RunSerial(t, testIdentity_ClientReadsTheRenewedFile)
}
func testIdentity_ClientReadsTheRenewedFile(t *testing.T) {
	w, file := beginIdentity(t), filepath.Join(t.TempDir(), "token")
	t.Setenv("PERIGEE_API", w.url)
	t.Setenv(api.TokenFileVariable, file)
	c, err := client.NewInTask()
	require.NoError(t, err)
	call := func() error { _, err := c.Caller(ctx); return err }
	require.ErrorContains(t, call(), "read the token")
	for range 2 {
		require.NoError(t, os.WriteFile(file, w.tokens(w.proof(w.task)).Tokens["perigee.jwt"], 0o600))
		require.NoError(t, call())
		w.ahead.Add(int64(time.Hour))
		require.ErrorContains(t, call(), "has expired")
	}
}

func TestIdentity_Grants(t *testing.T) { bubble.Run(t, testIdentity_Grants) }
func testIdentity_Grants(t *testing.T) {
	w := beginIdentity(t)
	const inWeb = `{"team": "web", "role": "viewer", "force": true}`
	shop, web, ads := w.token("admin", "shop"), w.token("admin", "web"), w.token("admin", "ads")
	w.requireError(403, "requires admin of web", "POST", robotGrants, inWeb, shop)
	w.requireError(403, "requires admin of shop", "POST", robotGrants, inWeb, web)
	w.requireError(409, "every deployer of shop in prod", "POST", robotGrants, `{"team":"shop","role":"viewer"}`, shop)
	w.requireError(422, "outlive", "POST", robotGrants, `{"team": "shop", "role": "admin", "force": true}`, shop)
	w.requireError(422, "is not a role", "POST", robotGrants, `{"team": "shop", "role": "boss"}`, shop)
	w.must("POST", robotGrants, ownStage, shop)
	require.JSONEq(t, `{"changed": false}`, w.must("POST", robotGrants, ownStage, shop).body)
	w.must("POST", robotGrants, inWeb, w.admin)
	for header, n := range map[string]int{shop: 2, web: 1, ads: 0} {
		require.Len(t, read[api.Page[api.JobGrant]](w.world, "/v1/identity/grants", header).Items, n)
	}
	w.requireError(403, "requires operator", "DELETE", robotGrants+"?in=web", "", ads)
	w.must("DELETE", robotGrants+"?in=web", "", web)
	w.requireError(404, "has no role in team web", "DELETE", robotGrants+"?in=web", "", web)
	for i := range 99 {
		w.must("POST", fmt.Sprint(robotGrants, i), ownStage, shop)
	}
	w.requireError(409, "100 grants, which is the limit", "POST", robotGrants+"x", ownStage, shop)
}

func TestIdentity_RemovingAJobNamesItsGrants(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := beginIdentity(t)
		w.must("POST", robotGrants, ownStage, w.admin)
		require.Contains(t, w.must("DELETE", "/v1/jobs/"+robot, "", w.admin).body,
			"`perigee identity grant show shop/prod/robot`")
	})
}

func TestIdentity_SurvivesAChangeOfTheSecretsKey(t *testing.T) {
	bubble.Run(t, testIdentity_SurvivesAChangeOfTheSecretsKey)
}
func testIdentity_SurvivesAChangeOfTheSecretsKey(t *testing.T) {
	w, next := beginIdentity(t), secrets.NewKey()
	pending, proof := w.createKey(), w.proof(w.task)
	w.file.set(t, next)
	w.requireError(409, "cannot be decrypted", "POST", pending+"/activate", "", w.admin)
	w.file.set(t, next, w.secretsKey)
	require.Contains(t, w.must("POST", "/v1/secrets/reseal", "", w.admin).body, `"count":2`)
	proof = w.tokens(proof).Key
	w.file.set(t, next)
	require.Empty(t, read[api.Issuer](w.world, "/v1/identity", w.admin).Problem)
	w.must("POST", pending+"/activate", "", w.admin)
	w.tokens(proof)
	w.file.keys.Store(new(secrets.Keys).Retain(w.file.keys.Load()))
	require.Contains(t, read[api.Issuer](w.world, "/v1/identity", w.admin).Problem, "is lost when this scheduler ends")
}

func TestIdentity_StatesOfKeys(t *testing.T) { bubble.Run(t, testIdentity_StatesOfKeys) }
func testIdentity_StatesOfKeys(t *testing.T) {
	w := beginIdentity(t)
	first := "/v1/identity/keys/" + w.engine.View().SigningKeys().Active().Id
	w.requireError(409, "is active", "DELETE", first, "", w.admin)
	pending := w.createKey()
	w.requireError(409, "is already pending", "POST", "/v1/identity/keys", "", w.admin)
	w.must("DELETE", pending, "", w.admin)
	w.requireError(404, "no signing key", "POST", pending+"/activate", "", w.admin)
	for range 7 {
		w.must("POST", w.createKey()+"/activate", "", w.admin)
	}
	w.requireError(409, "8 signing keys, which is the limit", "POST", "/v1/identity/keys", "", w.admin)
	w.requireError(409, "is retired", "POST", first+"/activate", "", w.admin)
	for key := range w.engine.View().AllSealed {
		require.Contains(t, key, w.engine.View().SigningKeys().Active().Id, "other private keys are deleted")
	}
}

func TestIdentity_NeedsAnIssuer(t *testing.T) {
	bubble.Run(t, testIdentity_NeedsAnIssuer)
}
func testIdentity_NeedsAnIssuer(t *testing.T) {
	require.Contains(t, begin(t).do("PUT", "/v1/jobs/"+robot, withIdentity).body, "must set identity.issuer")
}

// BenchmarkIdentity_Renewal measures an executor's request for two tokens.
func BenchmarkIdentity_Renewal(b *testing.B) {
	w := beginIdentity(b)
	for b.Loop() {
		w.tokens(w.proof(w.task))
	}
}

func TestIdentity_PlanWarnsOfCloudLimits(t *testing.T) {
	bubble.Run(t, testIdentity_PlanWarnsOfCloudLimits)
}
func testIdentity_PlanWarnsOfCloudLimits(t *testing.T) {
	w := beginIdentity(t)
	plan := func(job, partition string) string {
		role := `"aws_role":"arn:` + partition + `:iam::123456789012:role/shop"`
		return w.must("POST", "/v1/jobs/"+job+"/plan", strings.Replace(withIdentity, `"api":true`, role, 1), w.admin).body
	}
	longest := strings.Repeat("a", 60) + "/prod/" + strings.Repeat("b", 61)
	require.NotRegexp(t, "Google Cloud|without a port", plan(longest, "aws"))
	require.Contains(t, plan(longest+"b", "aws"), "has 128 bytes, and Google Cloud accepts 127")
	w.options.Issuer.URL += ":7300"
	require.Contains(t, plan(robot, "aws"), "without a port")
	require.NotContains(t, plan(robot, "minio"), "without a port")
}
