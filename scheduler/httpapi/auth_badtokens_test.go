package httpapi_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
	"github.com/perigee-sched/perigee/scheduler/auth/oidc"
	"github.com/perigee-sched/perigee/scheduler/auth/oidc/oidctest"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// badToken is an invalid Authorization header, with the expected kind of error.
type badToken struct{ name, header, kind string }

// badTokens returns invalid tokens of the cluster, and headers that are not tokens.
func (w *world) badTokens() []badToken {
	w.Helper()
	_, good := w.tokenOf(&record.Token{Role: "admin", Team: "*"})
	_, unknown := access.NewToken()
	_, expired := w.tokenOf(&record.Token{Role: "admin", Team: "*", ExpiresAt: time.Now().UnixMilli() - 1})
	id, revoked := w.tokenOf(&record.Token{Role: "admin", Team: "*"})
	w.revoke(id)
	secret := func(header string) string { return header[:len(header)-64] + strings.Repeat("0", 64) }
	const unauthorized = "urn:perigee:unauthorized"
	return []badToken{
		{"nothing", "X-None: x", "urn:perigee:unauthorized"},
		{"nothing in it", "Authorization: ", unauthorized},
		{"another scheme", "Authorization: Basic YWRtaW46YWRtaW4=", unauthorized},
		{"no scheme", "Authorization: " + strings.TrimPrefix(good, "Authorization: Bearer "), unauthorized},
		{"no token", "Authorization: Bearer", unauthorized},
		{"two words", good + " x", unauthorized},
		{"not ours", "Authorization: Bearer x", unauthorized},
		{"not whole", good[:len(good)-1], unauthorized},
		{"too much", good + "0", unauthorized},
		{"capitals", strings.ToUpper(good), unauthorized},
		{"a JWT", "Authorization: Bearer e30.e30.e30", unauthorized},
		{"very long", "Authorization: Bearer " + strings.Repeat("x", 20_000), unauthorized},
		{"of nobody", "Authorization: Bearer " + unknown, unauthorized},
		{"forged", secret(good), unauthorized},
		{"forged, expired", secret(expired), unauthorized},
		{"forged, revoked", secret(revoked), unauthorized},
		{"expired", expired, "urn:perigee:token-expired"},
		{"revoked", revoked, "urn:perigee:token-revoked"},
	}
}

// Every operation that requires a token responds with 401 to an invalid one. The response does not depend on whether
// the resource exists or why the token is invalid. Only a caller who has the text of a real token learns that it was
// revoked or has expired. Nothing is changed.
func TestAccess_RejectsBadTokens(t *testing.T) { bubble.Run(t, testAccess_RejectsBadTokens) }
func testAccess_RejectsBadTokens(t *testing.T) {
	w := begin(t, withAccess(httpapi.ReadsTeam))
	admin := w.token("admin", "*")
	require.Equal(t, http.StatusCreated, w.do("PUT", "/v1/jobs/web/prod/hello", service, admin).status)
	victim, _ := w.tokenOf(&record.Token{Role: "viewer", Team: "web"})
	task, hook := w.someTask("web/prod/hello"), w.webhook("web", "web/prod/*")
	there := strings.NewReplacer("{team}", "web", "{stage}", "prod", "{name}", "hello", "{task}", task, "{token}",
		victim, "{webhook}", hook, "{number}", "1")
	absent := strings.NewReplacer("{team}", "none", "{stage}", "none", "{name}", "none", "{task}", "none", "{token}",
		"none", "{webhook}", "none", "{number}", "9")
	public := map[string]bool{
		"front": true, "alive": true, "ready": true, "describe": true, "get-executor": true, "init-token": true,
		"get-login": true,
	}
	bad, writes := w.badTokens(), w.writes()
	requests, stride := 0, testtier.Size(4, 1)
	for i, op := range w.operations() {
		if public[op.id] {
			continue
		}
		same := map[string]string{}
		for k, s := range bad {
			if s.name != "nothing" && (i+k)%stride != 0 { // the operations take turns with the other tokens
				continue
			}
			for _, path := range []string{there.Replace(op.path), absent.Replace(op.path)} {
				a := w.do(strings.ToUpper(op.method), path, bodies[op.id], s.header)
				require.Equal(t, s.kind, a.problem(http.StatusUnauthorized).Type, "%s with %s", op.id, s.name)
				require.Contains(t, a.header.Get("WWW-Authenticate"), `Bearer realm="perigee"`)
				for _, name := range []string{api.HeaderIndex, api.HeaderLeader, api.HeaderRole} {
					require.Empty(t, a.header.Get(name), "%s with %s", op.id, s.name)
				}
				group := s.kind
				if s.name == "nothing" {
					group = s.name
				}
				if same[group] == "" {
					same[group] = a.body
				}
				require.Equal(t, same[group], a.body, "%s with %s", op.id, s.name)
				requests++
			}
		}
	}
	require.Greater(t, requests, 1000)
	require.Equal(t, writes, w.writes(), "nothing was written")
}

// writes returns the number of writes in the audit log.
func (w *world) writes() (n int) {
	for _, e := range w.engine.Recent(0) {
		if e.Event.Type == "audit.write" {
			n++
		}
	}
	return n
}

// someTask waits until a task of a job runs, and returns it.
func (w *world) someTask(job string) (task string) {
	w.Helper()
	w.engine.View().JobTasks(job, "", func(r *record.Task) bool { task = r.Id; return false })
	require.NotEmpty(w, task, "a task runs")
	return task
}

// An identified caller without permission gets 403, never 401, and learns which role is missing. The response is the
// same for another team and another stage, and whether or not the resource exists.
func TestAccess_ForbidsOtherTeams(t *testing.T) { bubble.Run(t, testAccess_ForbidsOtherTeams) }
func testAccess_ForbidsOtherTeams(t *testing.T) {
	w := begin(t, withAccess(httpapi.ReadsTeam))
	require.Equal(t, http.StatusCreated, w.do("PUT", "/v1/jobs/web/prod/hello", service, w.token("admin", "*")).status)
	for _, c := range []struct{ name, header string }{
		{"another team", w.token("admin", "shop")}, {"another stage", w.token("admin", "web", "devel")},
		{"a lesser role", w.token("viewer", "web")},
	} {
		for _, op := range []struct{ method, path, body string }{
			{"PUT", "/v1/jobs/web/prod/%s", service}, {"DELETE", "/v1/jobs/web/prod/%s", ""},
			{"PUT", "/v1/jobs/web/prod/%s/instances", `{"instances": 9}`},
			{"POST", "/v1/jobs/web/prod/%s/runs", `{"runs": [{}]}`},
			{"POST", "/v1/jobs/web/prod/%s/deploys/1/cancel", ""},
		} {
			hello := w.do(op.method, strings.Replace(op.path, "%s", "hello", 1), op.body, c.header)
			none := w.do(op.method, strings.Replace(op.path, "%s", "none", 1), op.body, c.header)
			p := hello.problem(http.StatusForbidden)
			require.Equal(t, "urn:perigee:forbidden", p.Type)
			require.Contains(t, p.Detail, "this requires deployer of web in prod")
			require.Equal(t, hello.body, none.body, "%s: %s %s", c.name, op.method, op.path)
			require.Contains(t, hello.header.Get("WWW-Authenticate"), "insufficient_scope")
		}
	}
	require.EqualValues(t, 2, w.engine.View().Job("web/prod/hello").Instances)
}

// A standby rejects invalid tokens in the same way as the leader, for reads and for requests that it would forward.
func TestAccess_StandbyRejectsBadTokens(t *testing.T) {
	bubble.Run(t, testAccess_StandbyRejectsBadTokens)
}
func testAccess_StandbyRejectsBadTokens(t *testing.T) {
	leader, standby, _ := beginPairWith(t, &httpapi.Access{Reads: httpapi.ReadsTeam})
	bad := leader.badTokens()
	writes := leader.writes()
	for _, s := range bad {
		for _, op := range []struct{ method, path, body string }{
			{"GET", "/v1/jobs", ""}, {"PUT", "/v1/jobs/web/prod/hello", service}, {"GET", "/v1/agents", ""},
			{"POST", "/v1/tokens", `{"team": "*", "role": "admin"}`},
		} {
			there, here := leader.do(op.method, op.path, op.body, s.header),
				standby.do(op.method, op.path, op.body, s.header)
			require.Equal(t, s.kind, here.problem(http.StatusUnauthorized).Type, "%s %s with %s",
				op.method, op.path, s.name)
			require.Equal(t, there.body, here.body)
			require.Equal(t, there.header.Get("WWW-Authenticate"), here.header.Get("WWW-Authenticate"))
			require.Empty(t, here.header.Get(api.HeaderLeader))
		}
	}
	require.Equal(t, writes, leader.writes(), "nothing was written")
}

// Streams end when the issuer's JWT expires, as with any other token.
func TestStreams_EndWhenJWTExpires(t *testing.T) { bubble.Run(t, testStreams_EndWhenJWTExpires) }
func testStreams_EndWhenJWTExpires(t *testing.T) {
	issuer := oidctest.New(t)
	key := issuer.Rotate("k1", oidctest.RSA(t))
	rules, err := access.ParseRules("ops=viewer:*")
	require.NoError(t, err)
	verifier := oidc.New(oidc.Options{
		Issuer: issuer.URL, Audience: "perigee", UserClaim: "preferred_username", Claim: "groups", Rules: rules,
	})
	w := begin(t, withAccess(httpapi.ReadsTeam), func(w *world) { w.options.Access.OIDC = verifier })
	now := time.Now().Unix()
	// Within the leeway.
	jwt := issuer.Sign(jose.RS256, key,
		issuer.Claims(map[string]any{"groups": "ops", "iat": now - 100, "exp": now - 57}))
	events, err := w.clientWith("Authorization: Bearer "+jwt).Events(ctx, client.EventFilter{})
	if err == nil { // otherwise it had already expired on a busy machine
		defer events.Close()
		for _, err = range events.All(ctx) {
		}
	}
	var p *api.Problem
	require.ErrorAs(t, err, &p)
	require.Equal(t, "urn:perigee:token-expired", p.Type)
}

// Any Authorization header is either a valid token, or gets a 401 that says nothing about it.
func FuzzAuthorization(f *testing.F) {
	w := begin(f, withAccess(httpapi.ReadsTeam))
	good := strings.TrimPrefix(w.token("viewer", "*"), "Authorization: Bearer ")
	output := map[string]string{"urn:perigee:token-expired": "", "urn:perigee:token-revoked": ""}
	for _, s := range w.badTokens() {
		if value, ok := strings.CutPrefix(s.header, "Authorization: "); ok {
			f.Add(value, "", false)
			if _, reported := output[s.kind]; reported {
				output[s.kind] = strings.TrimPrefix(value, "Bearer ")
			}
		}
	}
	for _, value := range []string{"Bearer " + good, "bearer  " + good + "  ", "BEARER\t" + good, "Bearer\x00" + good,
		"Bearer " + good + "\n", "Bearer " + good + "," + good,
		"Bearer \"" + good + "\"", "Bearer pgt_", "Bearer pgt__", "Bearer " + good[:14], "Bearer ..", "Bearer a.b.c",
		"Bearer \xff\xfe", "Bearer é", "  Bearer " + good,
		"Bearer " + strings.Repeat(" ", 30_000) + good, "Token " + good, "Negotiate " + good,
		strings.Repeat("Bearer ", 1000)} {
		f.Add(value, "", false)
	}
	f.Add("Bearer "+good, "Bearer "+good, true)
	f.Add("", "Bearer "+good, true)
	f.Fuzz(func(t *testing.T, first, second string, both bool) {
		r := httptest.NewRequest("GET", "/v1/jobs", nil)
		r.Header["Authorization"] = []string{first}
		if both {
			r.Header["Authorization"] = []string{first, second}
		}
		resp := httptest.NewRecorder()
		w.server.Handler().ServeHTTP(resp, r)
		scheme, token, _ := strings.Cut(first, " ")
		token = strings.Trim(token, " ")
		bearer := !both && strings.EqualFold(scheme, "Bearer")
		if bearer && token == good {
			require.Equal(t, http.StatusOK, resp.Code)
			return
		}
		require.Equal(t, http.StatusUnauthorized, resp.Code, resp.Body)
		require.Empty(t, resp.Header().Get(api.HeaderIndex))
		for kind, text := range output {
			if bearer && token == text {
				require.Contains(t, resp.Body.String(), kind)
				return
			}
		}
		require.JSONEq(t,
			`{"type":"urn:perigee:unauthorized","title":"Unauthorized","status":401,"detail":"the token is not valid"}`, resp.Body.String())
	})
}
