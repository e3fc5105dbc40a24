package daemon_test

import (
	"encoding/json"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"os"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/internal/network"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/daemon"
	"github.com/perigee-sched/perigee/scheduler/store/storage"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper/zktest"
)

const exposureInitCode = "a code of more than 20 letters"

func withTokens(o *daemon.Options) {
	o.Config.Access.Mode, o.Config.Access.InitCode = "token", exposureInitCode
}

// onAllAddresses configures a scheduler with tokens, without TLS, and with its state in dir.
// Its port is fixed, so its tests must not run in parallel.
func onAllAddresses(dir, plainHTTP string) func(*daemon.Options) {
	return func(o *daemon.Options) {
		withTokens(o)
		o.Config.API = config.API{Listen: ":7300", PublicURL: "http://127.0.0.1:7300", PlainHTTP: plainHTTP}
		o.Config.Journal.URL, o.Config.Journal.Credentials = "file://"+dir+"/journal", ""
		o.Config.History.URL = ""
	}
}

// fromAnotherMachine sends a request on the network in memory, and returns the response's status and body.
func fromAnotherMachine(t *testing.T, route, token string) (int, string) {
	dialer := &network.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(192, 0, 2, 9), Port: 40000}}
	transport := &http.Transport{DialContext: dialer.DialContext, DisableKeepAlives: true}
	method, target, _ := strings.Cut(route, " ")
	r, err := http.NewRequest(method, "http://192.0.2.1:7300"+target, nil)
	require.NoError(t, err)
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := transport.RoundTrip(r)
	require.NoError(t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	return resp.StatusCode, string(body)
}

func (p *process) firstToken() string {
	first, err := p.InitToken(p.Context(), api.InitRequest{Code: exposureInitCode}, client.WriteOptions{})
	require.NoError(p, err)
	return first.Text
}

func attentionOf(t *testing.T, c *client.Client) (reasons []api.AttentionReason) {
	summary, err := c.Summary(t.Context(), "")
	require.NoError(t, err)
	for _, a := range summary.Attention {
		reasons = append(reasons, a.Reason)
	}
	return reasons
}

func TestPlainHTTP_NeedsAChoice(t *testing.T) { bubble.RunSerial(t, testPlainHTTP_NeedsAChoice) }
func testPlainHTTP_NeedsAChoice(t *testing.T) {
	s, dir := beginGroup(t, 0), t.TempDir()
	for range 2 {
		require.Contains(t, s.startupError(bubble.Timeout, onAllAddresses(dir, "")), "  api:\n    plain_http: allow")
		left, err := os.ReadDir(dir)
		require.NoError(t, err)
		require.Empty(t, left)
	}

	p := s.start(onAllAddresses(dir, config.PlainHTTPFirstJob))
	admin := p.firstToken()
	viewer, err := p.clientWith(admin).CreateToken(t.Context(),
		api.TokenRequest{Team: "*", Role: "viewer", Stages: []string{"prdo"}}, client.WriteOptions{})
	require.NoError(t, err)
	require.Equal(t, []string{"no job matches */prdo/*: check the spelling, unless it is new"}, viewer.Warnings)
	require.Empty(t, attentionOf(t, p.clientWith(admin)))
	requireClosed := func() {
		for route, token := range map[string]string{
			"GET /v1/whoami": admin, "GET /healthz": admin, "GET /v1/login": "", "POST /v1/tokens/init": "",
			"GET /ui/sign-in": "", "POST " + api.SecretsPath: "", "POST " + api.IdentityTokensPath: "",
		} {
			status, body := fromAnotherMachine(t, route, token)
			require.Equal(t, http.StatusForbidden, status, route)
			require.Contains(t, body, "plain_http: allow", route)
		}
		status, _ := fromAnotherMachine(t, "GET "+api.ExecutorPath, "")
		require.Equal(t, http.StatusNotFound, status, "only its key is missing")
	}
	requireClosed()

	// An existing cluster starts without a choice, and stays closed.
	require.NoError(t, p.end())
	p = s.start(onAllAddresses(dir, ""))
	requireClosed()
	require.Equal(t, []api.AttentionReason{api.AttentionPlainHTTP}, attentionOf(t, p.clientWith(admin)))
	require.Empty(t, attentionOf(t, p.clientWith(viewer.Text)))

	require.NoError(t, p.end())
	p = s.start(onAllAddresses(dir, config.PlainHTTPAllow))
	status, _ := fromAnotherMachine(t, "GET /v1/whoami", admin)
	require.Equal(t, http.StatusOK, status)
	require.Empty(t, attentionOf(t, p.clientWith(admin)))
}

// A package's upgrade may bring first_job, which must not lock out the users of an existing cluster.
func TestPlainHTTP_OfAnEarlierRelease(t *testing.T) {
	bubble.RunSerial(t, testPlainHTTP_OfAnEarlierRelease)
}
func testPlainHTTP_OfAnEarlierRelease(t *testing.T) {
	archives := releasedArchives(t, archivesWithBackups...)
	r := &releasedState{T: t, dir: t.TempDir()}
	untarReleased(t, archives[len(archives)-1], r.dir)
	notes, err := os.ReadFile(r.path("notes.json"))
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(notes, &r.releasedNotes))
	s := beginGroup(t, 0)
	for _, plainHTTP := range []string{"", config.PlainHTTPFirstJob} {
		p := s.start(onAllAddresses(r.dir, plainHTTP), func(o *daemon.Options) {
			o.Config.History.URL = config.NoHistory
			o.Now = func() time.Time { return r.At }
		})
		status, _ := fromAnotherMachine(t, "GET /v1/whoami", r.Token)
		require.Equal(t, http.StatusOK, status)
		require.Contains(t, attentionOf(t, p.clientWith(r.Token)), api.AttentionPlainHTTP)
		require.NoError(t, p.end())
	}
}

func TestOpenJournal_NeedsAChoice(t *testing.T) {
	t.Parallel()
	bubble.RealTime(t, "ZooKeeper")
	s := beginGroup(t, 0)
	// This machine is also reached as 0.0.0.0, which is no loopback address.
	remote := func(credentials string, allowOpen bool) func(*daemon.Options) {
		return func(o *daemon.Options) {
			j := &o.Config.Journal
			j.URL = strings.Replace(j.URL, "127.0.0.1", "0.0.0.0", 1)
			j.Credentials, j.AllowOpen = credentials, allowOpen
		}
	}
	stranger, _, err := zk.Connect([]string{s.zooKeeperAddress()}, 30*time.Second, zk.WithLogInfo(false))
	require.NoError(t, err)
	defer stranger.Close()
	zktest.Authorize(t, stranger, "stranger:guess")

	o := daemon.Options{Config: s.config(s.zooKeeperAddress()), Log: slog.New(slog.DiscardHandler)}
	remote("", false)(&o)
	const lines = "  journal:\n    allow_open: true"
	_, err = storage.CreateCluster(t.Context(), o.Config, o.Log)
	require.ErrorContains(t, err, lines)
	store, err := storage.Connect(t.Context(), o.Config, o.Log)
	require.NoError(t, err)
	defer store.Close()
	_, err = store.Open(t.Context(), storage.Restore)
	require.ErrorContains(t, err, lines)
	require.Contains(t, s.startupError(bubble.Timeout, remote("", false),
		func(o *daemon.Options) { o.NewCluster = true }), lines)
	exists, _, err := stranger.Exists(s.chroot)
	require.NoError(t, err)
	require.False(t, exists)

	allowed := s.start(remote("", true))
	viewer := api.TokenRequest{Team: "*", Role: "viewer"}
	_, err = allowed.CreateToken(t.Context(), viewer, client.WriteOptions{})
	require.NoError(t, err)
	require.Empty(t, attentionOf(t, allowed.Client))
	require.NoError(t, allowed.end())
	undecided := s.start(remote("", false))
	s.leader(undecided)
	require.Equal(t, []api.AttentionReason{api.AttentionJournalOpen}, attentionOf(t, undecided.Client))

	// A standby with credentials does not disturb a leader without them, and protects all znodes once it leads.
	protected := s.start(remote("perigee:hush", false))
	_, err = protected.CreateToken(t.Context(), viewer, client.WriteOptions{})
	require.NoError(t, err)
	require.Equal(t, api.RoleLeader, undecided.status().Role)
	znodes := listZnodes(t, stranger, s.chroot)
	require.Greater(t, len(znodes), 10)
	require.NoError(t, undecided.end())
	for _, znode := range znodes {
		s.eventually(znode+" is protected", func() bool {
			_, _, err := stranger.Get(znode)
			return err == zk.ErrNoAuth || err == zk.ErrNoNode
		})
	}
	s.leader(protected, s.start(remote("perigee:hush", false)))
	require.Empty(t, attentionOf(t, protected.Client))
}

// listZnodes returns the paths of the readable znodes from root down.
func listZnodes(t *testing.T, conn *zk.Conn, root string) []string {
	children, _, err := conn.Children(root)
	if err == zk.ErrNoAuth {
		return nil
	}
	require.NoError(t, err)
	all := []string{root}
	for _, name := range children {
		all = append(all, listZnodes(t, conn, path.Join(root, name))...)
	}
	return all
}

// visit sends a request to the web interface with a copy of a cookie, and follows no redirect.
func (p *process) visit(target string, form url.Values, cookies ...*http.Cookie) *http.Response {
	method := http.MethodGet
	if form != nil {
		method = http.MethodPost
	}
	r, err := http.NewRequest(method, p.Base()+target, strings.NewReader(form.Encode()))
	require.NoError(p, err)
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	for _, c := range cookies {
		r.AddCookie(c)
	}
	browser := *p.http
	browser.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	resp, err := browser.Do(r)
	require.NoError(p, err)
	p.Cleanup(func() { resp.Body.Close() })
	return resp
}

func TestSignOut_EndsEveryCopy(t *testing.T) { bubble.Run(t, testSignOut_EndsEveryCopy) }
func testSignOut_EndsEveryCopy(t *testing.T) {
	s := beginGroup(t, 0)
	leader, standby, third := s.start(withTokens), s.start(withTokens), s.start(withTokens)
	token := leader.firstToken()
	signIn := func() []*http.Cookie { return leader.visit("/ui/sign-in", url.Values{"token": {token}}).Cookies() }
	isSignedIn := func(p *process, cookies []*http.Cookie) bool {
		return p.visit("/ui/agents", nil, cookies...).StatusCode == http.StatusOK
	}
	atLeader, atStandby, other := signIn(), signIn(), signIn()
	live := third.visit("/ui/live?at=/ui/agents", nil, atStandby...)
	require.True(t, isSignedIn(third, atLeader))

	require.Equal(t, http.StatusSeeOther, leader.visit("/ui/sign-out", url.Values{}, atLeader...).StatusCode)
	require.Equal(t, http.StatusSeeOther, standby.visit("/ui/sign-out", url.Values{}, atStandby...).StatusCode)
	_, err := io.Copy(io.Discard, live.Body)
	require.NoError(t, err, "the stream of a live page ends")
	require.NoError(t, leader.end())
	for _, p := range []*process{standby, third, s.start(withTokens)} {
		require.False(t, isSignedIn(p, atLeader))
		require.False(t, isSignedIn(p, atStandby))
		require.True(t, isSignedIn(p, other))
	}
}
