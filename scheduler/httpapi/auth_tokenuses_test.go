package httpapi_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// lastUse returns when and from where a token was last used, according to the API.
func (w *world) lastUse(id, admin string) (at *time.Time, from string) {
	w.Helper()
	var page api.Page[api.Token]
	require.NoError(w, json.Unmarshal([]byte(w.do("GET", "/v1/tokens", "", admin).body), &page))
	for _, t := range page.Items {
		if t.ID == id {
			return t.LastUsedAt, t.LastUsedFrom
		}
	}
	w.Fatalf("there is no token %s", id)
	return nil, ""
}

func TestTokenUses_AreSavedTogetherAndSeldom(t *testing.T) {
	bubble.Run(t, testTokenUses_AreSavedTogetherAndSeldom)
}
func testTokenUses_AreSavedTogetherAndSeldom(t *testing.T) {
	w := begin(t, withAccess(httpapi.ReadsTeam))
	admin := w.token("admin", "*")
	ids, headers := make([]string, 20), make([]string, 20)
	for i := range ids {
		ids[i], headers[i] = w.tokenOf(&record.Token{Role: "viewer", Team: "web"})
	}
	unused, _ := w.tokenOf(&record.Token{Role: "viewer", Team: "web"})
	began := time.Now().Truncate(time.Millisecond)
	for _, h := range headers {
		for range 5 {
			require.Equal(t, http.StatusOK, w.do("GET", "/v1/jobs", "", h).status)
		}
	}
	w.do("GET", "/v1/jobs/shop/prod/hello", "", headers[0]).problem(http.StatusForbidden)
	index := w.engine.View().Index
	w.server.TokenUses().Save(ctx)
	require.Equal(t, index+1, w.engine.View().Index, "all in one entry")
	for _, id := range ids {
		at, from := w.lastUse(id, admin)
		require.NotNil(t, at)
		require.WithinRange(t, *at, began, time.Now())
		require.Equal(t, "127.0.0.1", from)
	}
	at, _ := w.lastUse(unused, admin)
	require.Nil(t, at)

	w.server.TokenUses().Save(ctx) // saves the use of the admin's token
	index = w.engine.View().Index
	for _, h := range headers {
		require.Equal(t, http.StatusOK, w.do("GET", "/v1/jobs", "", h).status)
	}
	w.server.TokenUses().Save(ctx)
	w.server.TokenUses().Save(ctx)
	require.Equal(t, index, w.engine.View().Index, "nothing more within the minute")
	for _, e := range w.engine.Recent(0) {
		require.NotContains(t, []string{"audit.write", "token.used"}, e.Event.Type, "it is no event")
	}
}

// Presenting an invalid token does not count as a use.
func TestTokenUses_AreOfValidTokens(t *testing.T) { bubble.Run(t, testTokenUses_AreOfValidTokens) }
func testTokenUses_AreOfValidTokens(t *testing.T) {
	w := begin(t, withAccess(httpapi.ReadsTeam))
	admin := w.token("admin", "*")
	id, header := w.tokenOf(&record.Token{Role: "viewer", Team: "web"})
	expired, past := w.tokenOf(&record.Token{Role: "viewer", Team: "web", ExpiresAt: time.Now().UnixMilli() - 1})
	w.do("GET", "/v1/jobs", "", header[:len(header)-1]+"x").problem(http.StatusUnauthorized)
	w.do("GET", "/v1/jobs", "", past).problem(http.StatusUnauthorized)
	w.server.TokenUses().Save(ctx)
	for _, id := range []string{id, expired} {
		at, _ := w.lastUse(id, admin)
		require.Nil(t, at)
	}
}

// A standby reports the uses of tokens with it to the leader, including the callers' addresses. Nobody
// else can report uses.
func TestTokenUses_ReachTheLeader(t *testing.T) { bubble.Run(t, testTokenUses_ReachTheLeader) }
func testTokenUses_ReachTheLeader(t *testing.T) {
	leader, standby, _ := beginPairWith(t, &httpapi.Access{Reads: httpapi.ReadsTeam})
	_, admin := leader.tokenOf(&record.Token{Role: "admin", Team: "*"})
	read, reader := leader.tokenOf(&record.Token{Role: "viewer", Team: "web"})
	wrote, writer := leader.tokenOf(&record.Token{Role: "deployer", Team: "web"})
	require.Equal(t, http.StatusOK, standby.do("GET", "/v1/jobs", "", reader).status)
	require.Equal(t, http.StatusCreated, standby.do("PUT", "/v1/jobs/web/prod/hello", service, writer).status)

	var heard http.Header
	leader.onHeaders(func(h http.Header) { heard = h.Clone() })
	standby.server.TokenUses().Save(ctx)
	leader.onHeaders(func(http.Header) {})
	require.NotEmpty(t, heard.Get("X-Perigee-Peer"))
	at, _ := leader.lastUse(read, admin)
	require.Nil(t, at, "the leader saves it with what it knows itself")
	index := leader.engine.View().Index
	leader.server.TokenUses().Save(ctx)
	require.Equal(t, index+1, leader.engine.View().Index)
	for _, id := range []string{read, wrote} {
		at, from := leader.lastUse(id, admin)
		require.NotNil(t, at)
		require.Equal(t, "127.0.0.1", from)
	}

	other, _ := leader.tokenOf(&record.Token{Role: "viewer", Team: "web"})
	body := fmt.Sprintf(`[{"ID": %q, "From": "10.6.6.6", "At": %d}]`, other, time.Now().UnixMilli())
	for _, w := range []*world{leader, standby} { // the standby forwards it with its own proof
		for _, header := range []string{"X-None: x", admin, "X-Perigee-Peer: " + heard.Get("X-Perigee-Peer")} {
			a := w.do("POST", "/v1/scheduler/token-uses", body, header)
			require.Contains(t, a.problem(http.StatusNotFound).Detail, "there is no route")
			require.Equal(t, a.status, w.do("POST", "/v1/scheduler/none", body, header).status)
		}
	}
	leader.server.TokenUses().Save(ctx)
	at, _ = leader.lastUse(other, admin)
	require.Nil(t, at)
	require.NotContains(t, leader.do("GET", "/openapi.json", "").body, "token-uses")
}

// An eavesdropper can repeat a standby's report, but not change it.
func TestTokenUses_CannotBeTamperedWith(t *testing.T) {
	bubble.Run(t, testTokenUses_CannotBeTamperedWith)
}
func testTokenUses_CannotBeTamperedWith(t *testing.T) {
	leader, standby, _ := beginPairWith(t, &httpapi.Access{Reads: httpapi.ReadsTeam})
	_, reader := leader.tokenOf(&record.Token{Role: "viewer", Team: "web"})
	require.Equal(t, http.StatusOK, standby.do("GET", "/v1/jobs", "", reader).status)
	var proof, uri string
	leader.onRequest(func(r *http.Request) { proof, uri = r.Header.Get("X-Perigee-Peer"), r.URL.RequestURI() })
	standby.server.TokenUses().Save(ctx)
	leader.onRequest(nil)
	require.Contains(t, uri, "sha256=")
	leader.do("POST", uri, `[]`, "X-Perigee-Peer: "+proof).problem(http.StatusBadRequest)
	leader.do("POST", strings.Replace(uri, "sha256=", "sha256=0", 1), `[]`, "X-Perigee-Peer: "+proof).
		problem(http.StatusNotFound)
}

// Uses recorded by the leader survive a hand-over, and so do uses that a standby recorded while there was no leader.
func TestTokenUses_OutliveAHandOver(t *testing.T) { bubble.Run(t, testTokenUses_OutliveAHandOver) }
func testTokenUses_OutliveAHandOver(t *testing.T) {
	leader, standby, _ := beginPairWith(t, &httpapi.Access{Reads: httpapi.ReadsTeam})
	_, admin := leader.tokenOf(&record.Token{Role: "admin", Team: "*"})
	here, atLeader := leader.tokenOf(&record.Token{Role: "viewer", Team: "web"})
	there, atStandby := leader.tokenOf(&record.Token{Role: "viewer", Team: "web"})
	require.Equal(t, http.StatusOK, leader.do("GET", "/v1/jobs", "", atLeader).status)
	require.Equal(t, http.StatusOK, standby.do("GET", "/v1/jobs", "", atStandby).status)
	cancelled, cancel := context.WithCancel(ctx)
	cancel()
	standby.server.TokenUses().Save(cancelled) // fails

	require.Equal(t, http.StatusOK, leader.do("POST", "/v1/scheduler/step-down", "", admin).status)
	require.True(t, standby.engine.View().Leads, "the other leads")
	at, _ := standby.lastUse(here, admin)
	require.NotNil(t, at, "it was saved before the hand-over")
	require.NoError(t, standby.server.TokenUses().Run(cancelled), "it ends, and saves once more")
	at, _ = standby.lastUse(there, admin)
	require.NotNil(t, at)
}
