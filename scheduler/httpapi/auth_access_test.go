package httpapi_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// withAccess enables access control with the given read permissions.
func withAccess(reads string) func(*world) {
	return func(w *world) { w.options.Access = &httpapi.Access{Reads: reads} }
}

// token creates a token and returns the header that contains it.
func (w *world) token(role, team string, stages ...string) string {
	w.Helper()
	_, header := w.tokenOf(&record.Token{Role: role, Team: team, Stages: stages})
	return header
}

func (w *world) tokenOf(t *record.Token) (id, header string) {
	w.Helper()
	id, text := access.NewToken()
	t.Id, t.Hash = id, access.HashToken(text)
	w.execute(core.Request{Actor: "test", Op: core.CreateToken{Token: t}})
	return id, "Authorization: Bearer " + text
}

// webhook creates a webhook for jobs that match a pattern.
func (w *world) webhook(team, jobs string) string {
	w.Helper()
	result, _, err := w.engine.Do(context.Background(),
		core.Request{Actor: "test", Op: core.CreateWebhook{Webhook: &record.Webhook{
			Team: team, Job: jobs, Url: "http://127.0.0.1:1/",
			Secrets: []*record.WebhookSecret{{Key: "whsec_MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIz"}}}}})
	require.NoError(w, err)
	return result.Webhook
}

// operation is a route in the API's description.
type operation struct{ id, method, path string }

// operations returns all operations of the API.
func (w *world) operations() []operation {
	w.Helper()
	all := []operation{{"front", "get", "/"}, {"alive", "get", "/healthz"}, {"ready", "get", "/readyz"},
		{"metrics", "get", "/metrics"}, {"task-metrics", "get", "/metrics/tasks"},
		{"describe", "get", "/openapi.json"}, {"get-executor", "get", "/v1/executor/perigee-executor"}}
	for _, r := range w.routes() {
		all = append(all, r.operation)
	}
	slices.SortFunc(all, func(a, b operation) int { return strings.Compare(a.id, b.id) })
	return all
}

// bodies lists request bodies that name a job, for operations whose path does not.
var bodies = map[string]string{
	"start-deploy-group": `{"specs": [` + strings.Replace(service, "{", `{"job": "web/prod/hello",`, 1) + `]}`,
	"create-webhook":     `{"team": "web", "job": "web/prod/*", "url": "http://127.0.0.1:1/"}`,
	"release-quarantine": `{"name": "web/prod/hello"}`,
	"update-webhook":     `{"team": "web", "job": "web/prod/*", "url": "http://127.0.0.1:1/"}`,
	"create-token":       `{"team": "web", "role": "viewer", "stages": ["prod"]}`,
}

// Every operation is called with every role, and the files testdata/permissions-*.txt list who is allowed. For callers
// who may not see a resource, the responses do not reveal whether it exists.
func TestAccess_EveryOperationByEveryRole(t *testing.T) {
	t.Parallel()
	for _, reads := range []string{httpapi.ReadsTeam, httpapi.ReadsAuthenticated, httpapi.ReadsOpen} {
		bubble.RunSubtest(t, reads, func(t *testing.T) {
			w := begin(t, withAccess(reads), withHistory)
			admin := w.token("admin", "*")
			a := w.do("PUT", "/v1/jobs/web/prod/hello", service, admin)
			require.Equal(t, http.StatusCreated, a.status, a.body)
			a = w.do("POST", "/v1/deploy-groups",
				`{"specs": [`+strings.Replace(service, "{", `{"job": "web/prod/other",`, 1)+`]}`, admin)
			require.Equal(t, http.StatusCreated, a.status, a.body)
			var group api.WrittenGroup
			require.NoError(t, json.Unmarshal([]byte(a.body), &group))
			var task string
			w.engine.View().JobTasks("web/prod/hello", "", func(r *record.Task) bool { task = r.Id; return false })
			require.NotEmpty(t, task, "a task runs")
			w.mesos.write(task, "logs/stdout", "hello\n")
			hook, volume := w.webhook("web", "web/prod/*"), w.listVolumes("web/prod/db")[0]
			callers := []struct{ name, header string }{
				{"nobody", "X-None: x"},
				{"viewer", w.token("viewer", "web")}, {"deployer", w.token("deployer", "web")},
				{"operator", w.token("operator", "web")}, {"admin", w.token("admin", "web")},
				{"own stage", w.token("admin", "web", "prod")}, {"other stage", w.token("admin", "web", "devel")},
				{"other team", w.token("admin", "shop")}, {"all: viewer", w.token("viewer", "*")},
				{"all: operator", w.token("operator", "*")}, {"all: admin", admin},
			}
			var out strings.Builder
			fmt.Fprintf(&out, "%-20s", "")
			for _, c := range callers {
				fmt.Fprintf(&out, " %-13s", c.name)
			}
			out.WriteString("\n")
			for _, op := range w.operations() {
				fmt.Fprintf(&out, "%-20s", op.id)
				for _, c := range callers {
					w.eventually("it leads, again after it stepped down", func() bool { return w.engine.View().Leads })
					var victim string
					if strings.Contains(op.path, "{token}") {
						victim, _ = w.tokenOf(&record.Token{Role: "viewer", Team: "web", Stages: []string{"prod"}})
					}
					ids := strings.NewReplacer("{team}", "web", "{stage}", "prod", "{name}", "hello", "{task}", task,
						"{group}", group.ID, "{volume}", volume,
						"{token}", victim, "{webhook}", hook, "{number}", "1", "{run}", "none", "{instance}", "0",
						"{agent}", "host-1", "{kind}", "cpu")
					fmt.Fprintf(&out, " %-13s", w.outcome(op, ids, c.header))
				}
				out.WriteString("\n")
			}
			golden(t, "testdata/permissions-"+reads+".txt",
				regexp.MustCompile(" +\n").ReplaceAllString(out.String(), "\n"))
		})
	}
}

// outcome returns the result of an operation: 401, 403, hidden, or yes if it was not rejected.
func (w *world) outcome(op operation, ids *strings.Replacer, header string) string {
	w.Helper()
	method := strings.ToUpper(op.method)
	if method == "GET" {
		method = "HEAD" // returns the beginning of streams
	}
	path := ids.Replace(op.path)
	if strings.HasSuffix(path, "/content") || strings.HasSuffix(path, "/download") {
		path += "?path=logs/stdout"
	}
	got := w.do(method, path, bodies[op.id], header, `If-Match: "999"`)
	none := strings.NewReplacer("{task}", "none", "{group}", "none", "{token}", "none", "{webhook}", "none", "{team}",
		"web", "{stage}", "prod", "{name}", "none", "{volume}", "none",
		"{number}", "1", "{run}", "none", "{instance}", "0", "{agent}", "host-1").Replace(op.path)
	w.eventually("it leads, again after it stepped down", func() bool { return w.engine.View().Leads })
	absent := w.do(method, none, bodies[op.id], header, `If-Match: "999"`)
	byID := slices.ContainsFunc([]string{"{task}", "{group}", "{token}", "{webhook}", "{volume}"},
		func(id string) bool { return strings.Contains(op.path, id) })
	switch got.status {
	case http.StatusUnauthorized, http.StatusForbidden:
		if op.id == "init-token" {
			return "by code"
		}
		if !byID || got.status == http.StatusUnauthorized { // otherwise the caller may see the resource
			require.Equal(w, got.status, absent.status, "%s reveals whether it exists", op.id)
			require.Equal(w, got.body, absent.body, "%s reveals whether it exists", op.id)
		}
		require.NotEmpty(w, got.header.Get("WWW-Authenticate"), op.id)
		return fmt.Sprint(got.status)
	case http.StatusNotFound:
		if byID {
			require.Equal(w, absent.status, got.status)
			require.Equal(w, len(absent.header), len(got.header), "%s reveals whether it exists", op.id)
			return "hidden"
		}
	}
	return "yes"
}

func golden(t *testing.T, file, got string) {
	t.Helper()
	if *update {
		require.NoError(t, os.WriteFile(file, []byte(got), 0o644))
		return
	}
	want, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, string(want), got, "run with -update, and look at the difference")
}

// The response to an invalid token never reveals why it is invalid.
func TestAccess_InvalidTokenRevealsNothing(t *testing.T) {
	bubble.Run(t, testAccess_InvalidTokenRevealsNothing)
}
func testAccess_InvalidTokenRevealsNothing(t *testing.T) {
	w := begin(t, withAccess(httpapi.ReadsTeam))
	now := time.Now().UnixMilli()
	good := w.token("viewer", "*")
	_, expired := w.tokenOf(&record.Token{Role: "viewer", Team: "*", ExpiresAt: now - 1})
	id, revoked := w.tokenOf(&record.Token{Role: "viewer", Team: "*", ExpiresAt: now - 1})
	w.execute(core.Request{Op: core.RevokeToken{ID: id}})
	require.Equal(t, http.StatusOK, w.do("GET", "/v1/jobs", "", good).status)

	nothing := w.do("GET", "/v1/jobs", "")
	p := nothing.problem(http.StatusUnauthorized)
	require.Equal(t, `Bearer realm="perigee"`, nothing.header.Get("WWW-Authenticate"))
	require.Contains(t, p.Detail, "Authorization: Bearer")
	require.Empty(t, nothing.header.Get(api.HeaderLeader), "a stranger is not told who leads")
	require.Empty(t, nothing.header.Get(api.HeaderIndex))

	other := strings.Repeat("0", 64)
	_, text := access.NewToken()
	var same string
	for _, invalid := range []string{"Bearer x", "Basic dTpw", "Bearer", "Bearer ", "Bearer a b", "pgt_", text,
		"Bearer " + text, "Bearer " + text + "0", "Bearer a.b.c",
		"Bearer " + strings.Repeat("x", 20_000), good[len("Authorization: "):len(good)-64] + other,
		expired[len("Authorization: "):len(expired)-64] + other,
		revoked[len("Authorization: "):len(revoked)-64] + other} {
		a := w.do("GET", "/v1/jobs", "", "Authorization: "+invalid)
		require.Equal(t, "urn:perigee:unauthorized", a.problem(http.StatusUnauthorized).Type, invalid)
		require.Equal(t, `Bearer realm="perigee", error="invalid_token"`, a.header.Get("WWW-Authenticate"))
		if same == "" {
			same = a.body
		}
		require.Equal(t, same, a.body, invalid)
		require.Equal(t, a.body, w.do("GET", "/v1/jobs/web/prod/none", "", "Authorization: "+invalid).body)
	}
	require.Equal(t, "urn:perigee:token-expired",
		w.do("GET", "/v1/jobs", "", expired).problem(http.StatusUnauthorized).Type)
	require.Equal(t, "urn:perigee:token-revoked",
		w.do("GET", "/v1/jobs", "", revoked).problem(http.StatusUnauthorized).Type)
	require.Equal(t, http.StatusOK, w.do("GET", "/v1/jobs", "", strings.Replace(good, "Bearer", "bEARER", 1)).status)
}

// A caller who may see only one team gets only that team in every list.
func TestAccess_FiltersLists(t *testing.T) { bubble.Run(t, testAccess_FiltersLists) }
func testAccess_FiltersLists(t *testing.T) {
	w := begin(t, withAccess(httpapi.ReadsTeam))
	admin, ours := w.token("admin", "*"), w.token("viewer", "web", "prod")
	for _, job := range []string{"web/prod/hello", "web/devel/hello", "shop/prod/hello"} {
		require.Equal(t, http.StatusCreated, w.do("PUT", "/v1/jobs/"+job, service, admin).status)
	}
	n := 0
	w.engine.View().Tasks("", func(*record.Task) bool { n++; return true })
	require.EqualValues(t, 6, n, "all run")
	for _, path := range []string{"/v1/jobs", "/v1/tasks", "/v1/pending"} {
		require.NotContains(t, w.do("GET", path, "", ours).body, "devel", path)
		require.NotContains(t, w.do("GET", path, "", ours).body, "shop", path)
	}
	require.Contains(t, w.do("GET", "/v1/jobs", "", ours).body, "web/prod/hello")
	require.Contains(t, w.do("GET", "/v1/tasks", "", ours).body, "web/prod/hello")
	require.Contains(t, w.do("GET", "/v1/jobs", "", admin).body, "shop/prod/hello")

	group := `{"specs": [` + strings.Replace(service, "{", `{"job": "web/prod/a",`, 1) + "," +
		strings.Replace(service, "{", `{"job": "shop/prod/a",`, 1) + `]}`
	require.Contains(t,
		w.do("POST", "/v1/deploy-groups", group, w.token("deployer", "web")).problem(http.StatusForbidden).Detail,
		"shop")
	require.Equal(t, http.StatusCreated, w.do("POST", "/v1/deploy-groups", group, admin).status)
	require.NotContains(t, w.do("GET", "/v1/deploy-groups", "", ours).body, "web/prod/a", "it also covers another team")
	require.Contains(t, w.do("GET", "/v1/deploy-groups", "", admin).body, "web/prod/a")
}

// Nobody can act in another's name. An identified caller can only add on whose behalf it acts.
func TestAccess_ActorComesFromToken(t *testing.T) { bubble.Run(t, testAccess_ActorComesFromToken) }
func testAccess_ActorComesFromToken(t *testing.T) {
	w := begin(t, withAccess(httpapi.ReadsTeam))
	id, header := w.tokenOf(&record.Token{Role: "deployer", Team: "web", Description: "CI of web"})
	require.Equal(t, http.StatusCreated,
		w.do("PUT", "/v1/jobs/web/prod/a", service, header, api.HeaderActor+": root").status)
	require.Equal(t, "CI of web ("+id+") for root", w.engine.View().Deploy("web/prod/a", 1).Author)
	require.Equal(t, http.StatusCreated, w.do("PUT", "/v1/jobs/web/prod/b", service, header).status)
	require.Equal(t, "CI of web ("+id+")", w.engine.View().Deploy("web/prod/b", 1).Author)
	var who api.Caller
	require.NoError(t, json.Unmarshal([]byte(w.do("GET", "/v1/whoami", "", header).body), &who))
	who.Actions = nil // they have their own test
	require.Equal(t, api.Caller{
		Name:   "CI of web (" + id + ")",
		ID:     id,
		From:   "127.0.0.1",
		Grants: []api.CallerGrant{{Role: "deployer", Team: "web"}},

		ProductionStages: []string{"prod", "production"},
	}, who)
}

// The stored response for an idempotency key is returned only to its original caller.
func TestAccess_IdempotencyKeysArePerCaller(t *testing.T) {
	bubble.Run(t, testAccess_IdempotencyKeysArePerCaller)
}
func testAccess_IdempotencyKeysArePerCaller(t *testing.T) {
	w := begin(t, withAccess(httpapi.ReadsTeam))
	ann, ben := w.token("deployer", "web"), w.token("deployer", "web")
	require.Equal(t, http.StatusCreated,
		w.do("PUT", "/v1/jobs/web/prod/a", service, ann, "Idempotency-Key: build-7").status)
	second := w.do("PUT", "/v1/jobs/web/prod/a", service, ann, "Idempotency-Key: build-7")
	require.Equal(t, "true", second.header.Get(api.HeaderReplayed))
	other := w.do("PUT", "/v1/jobs/web/prod/a", service, ben, "Idempotency-Key: build-7")
	require.Empty(t, other.header.Get(api.HeaderReplayed))
	require.Equal(t, http.StatusOK, other.status, "it was executed, and changed nothing")
}

func TestTokens_AreMadeOnceByCode(t *testing.T) { bubble.Run(t, testTokens_AreMadeOnceByCode) }
func testTokens_AreMadeOnceByCode(t *testing.T) {
	w := begin(t, withAccess(httpapi.ReadsTeam), func(w *world) { w.options.InitCode = "the right code" })
	w.do("POST", "/v1/tokens/init", `{"code": ""}`).problem(http.StatusForbidden)
	w.do("POST", "/v1/tokens/init", `{"code": "another"}`).problem(http.StatusForbidden)
	a := w.do("POST", "/v1/tokens/init", `{"code": "the right code", "description": "ann"}`)
	require.Equal(t, http.StatusCreated, a.status, a.body)
	var made api.WrittenToken
	require.NoError(t, json.Unmarshal([]byte(a.body), &made))
	require.Equal(t, "admin", made.Role)
	require.Equal(t, "*", made.Team)
	require.Nil(t, made.ExpiresAt)
	w.do("POST", "/v1/tokens/init", `{"code": "the right code"}`).problem(http.StatusConflict)
	w.do("POST", "/v1/tokens/init", `{"code": "another"}`).problem(http.StatusForbidden)
	header := "Authorization: Bearer " + made.Text
	require.Equal(t, http.StatusOK, w.do("GET", "/v1/jobs", "", header).status)
	list := w.do("GET", "/v1/tokens", "", header)
	require.Contains(t, list.body, made.ID)
	require.NotContains(t, list.body, made.Text[len(made.Text)-64:])
	require.NotContains(t, fmt.Sprint(w.engine.View().Token(made.ID)), made.Text[len(made.Text)-64:])
}

func TestTokens_AreMadeListedAndRevokedWithinTheAdminsTeam(t *testing.T) {
	bubble.Run(t, testTokens_AreMadeListedAndRevokedWithinTheAdminsTeam)
}
func testTokens_AreMadeListedAndRevokedWithinTheAdminsTeam(t *testing.T) {
	w := begin(t, withAccess(httpapi.ReadsTeam))
	all, web := w.token("admin", "*"), w.token("admin", "web", "devel", "prod")
	create := func(header, body string, more ...string) (response, api.WrittenToken) {
		a := w.do("POST", "/v1/tokens", body, append(more, header)...)
		var made api.WrittenToken
		_ = json.Unmarshal([]byte(a.body), &made)
		return a, made
	}
	for _, body := range []string{`{"team": "shop", "role": "viewer", "stages": ["prod"]}`,
		`{"team": "*", "role": "viewer"}`,
		`{"team": "web", "role": "viewer"}`, `{"team": "web", "role": "viewer", "stages": ["devel", "staging"]}`} {
		a, _ := create(web, body)
		a.problem(http.StatusForbidden)
	}
	a, made := create(web, `{"team": "web", "role": "deployer", "stages": ["devel"], "description": "CI"}`,
		"Idempotency-Key: k")
	require.Equal(t, http.StatusCreated, a.status, a.body)
	require.NotNil(t, made.ExpiresAt)
	a, second := create(web, `{"team": "web", "role": "deployer", "stages": ["devel"], "description": "CI"}`,
		"Idempotency-Key: k")
	require.Equal(t, http.StatusOK, a.status, a.body)
	require.Equal(t, made.ID, second.ID)
	require.Empty(t, second.Text, "it is reported once")
	_, shop := create(all, `{"team": "shop", "role": "viewer", "never_expires": true}`)
	require.Nil(t, shop.ExpiresAt)
	list := w.do("GET", "/v1/tokens", "", web).body
	require.Contains(t, list, made.ID)
	require.NotContains(t, list, shop.ID)
	require.Contains(t, w.do("GET", "/v1/tokens?team=shop", "", all).body, shop.ID)

	own := "Authorization: Bearer " + made.Text
	w.do("GET", "/v1/tokens", "", own).problem(http.StatusForbidden)
	w.do("DELETE", "/v1/tokens/"+shop.ID, "", web).problem(http.StatusNotFound)
	require.Equal(t, http.StatusOK, w.do("GET", "/v1/jobs", "", own).status)
	require.Equal(t, http.StatusOK, w.do("DELETE", "/v1/tokens/"+made.ID, "", own).status,
		"whoever has a token may end it")
	require.Equal(t, "urn:perigee:token-revoked",
		w.do("GET", "/v1/jobs", "", own).problem(http.StatusUnauthorized).Type)

	for body, at := range map[string]string{
		`{"team": "Web", "role": "viewer"}`:                                            "body.team",
		`{"team": "web", "role": "root"}`:                                              "body.role",
		`{"team": "web", "role": "viewer", "stages": ["*"]}`:                           "body.stages",
		`{"team": "web", "role": "viewer", "description": "a\nb"}`:                     "body.description",
		`{"team": "web", "role": "viewer", "expires_in": "1s"}`:                        "body.expires_in",
		`{"team": "web", "role": "viewer", "expires_in": "1h", "never_expires": true}`: "body.expires_in",
	} {
		a, _ := create(all, body)
		require.Equal(t, at, a.problem(http.StatusUnprocessableEntity).Errors[0].Location, body)
	}
}

// Anonymous callers can read the API's description, but not the version.
func TestAccess_HidesVersionFromAnonymousCallers(t *testing.T) {
	bubble.Run(t, testAccess_HidesVersionFromAnonymousCallers)
}
func testAccess_HidesVersionFromAnonymousCallers(t *testing.T) {
	w := begin(t, withAccess(httpapi.ReadsTeam), func(w *world) { w.options.Version = "1.4.0-x" })
	reported := w.do("GET", "/openapi.json", "", w.token("viewer", "web")).body
	require.Contains(t, reported, `"version":"1.4.0-x"`)
	strangers := w.do("GET", "/openapi.json", "").body
	require.NotContains(t, strangers, "1.4.0-x")
	require.Equal(t, strings.Replace(reported, "1.4.0-x", "undisclosed", 1), strangers)
	require.Equal(t, "1.4.0-x", w.do("GET", "/v1/jobs", "", w.token("viewer", "web")).header.Get(api.HeaderVersion))
	for _, path := range []string{"/v1/jobs", "/v1/none", "/v1/login?none=1"} {
		a := w.do("GET", path, "", "User-Agent: perigee/1.3.0")
		require.NotContains(t, fmt.Sprint(a.header, a.body), "1.4.0-x", path)
	}
}

// A forbidden write is rejected before its body is read, both by the leader and by a standby that forwards it.
func TestAccess_RoleComesBeforeTheBody(t *testing.T) {
	bubble.Run(t, testAccess_RoleComesBeforeTheBody)
}
func testAccess_RoleComesBeforeTheBody(t *testing.T) {
	leader, standby, _ := beginPairWith(t, &httpapi.Access{Reads: httpapi.ReadsTeam})
	viewer := leader.token("viewer", "shop")
	// No operation accepts this body. It is also too long for all but runs and groups, which allow 8 MiB.
	long, n := strings.Repeat(" ", testtier.Size(512<<10, 8<<20)+1), 0
	for _, op := range leader.operations() {
		// Viewers may plan jobs of their teams, which the body names.
		if op.method == "get" || op.id == "init-token" || op.id == "plan-deploy-group" {
			continue
		}
		n++
		path := strings.NewReplacer("{team}", "web", "{stage}", "prod", "{name}", "hello", "{number}", "1",
			"{instance}", "0").Replace(op.path)
		for _, w := range []*world{leader, standby} {
			require.Contains(t, []int{http.StatusForbidden, http.StatusNotFound},
				w.do(strings.ToUpper(op.method), path, long, viewer).status, op.id)
		}
	}
	require.Greater(t, n, 40)
}
