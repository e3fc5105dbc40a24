package ui_test

import (
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/scheduler/auth/secrets"
)

// newOpenSite returns a site that needs no sign-in, and a client of its API.
func newOpenSite(t *testing.T, change ...func(*site)) (*site, *client.Client) {
	s := newSite(t, "hush", append(change, func(s *site) {
		s.config.Access.Mode, s.config.Access.OIDC.Issuer, s.config.Access.OIDC.ClientID = "open", "", ""
	})...)
	c, err := client.New("http://" + s.at)
	require.NoError(t, err)
	return s, c
}

func putJob(t *testing.T, c *client.Client, text string) {
	t.Helper()
	spec, err := api.DecodeSpec([]byte(text))
	require.NoError(t, err)
	_, err = c.PutJob(t.Context(), spec, client.PutOptions{Replace: true})
	require.NoError(t, err)
}

const paintJob = `{"job": "web/devel/paint", "kind": "batch", "command": "true",
	"resources": {"cpus": 1000, "memory": "64MiB"},
	"parameters": {"width": {"type": "int", "default": "3"}, "shade": {"values": ["red", "blue"]}}}`

// Another scheduler, or one that has restarted, does not remember the first submission.
func TestForms_TakeEffectOnceOnAnyScheduler(t *testing.T) {
	t.Parallel()
	s, c := newOpenSite(t)
	putJob(t, c, paintJob)
	b, red := s.browse(), url.Values{"parameter.shade": {"red"}}
	form := b.open("/ui/jobs/web/devel/paint/do/run")
	first := b.send(form, red)
	s.restart()
	require.Equal(t, first.url, b.send(form, red).url, "the page of the same run")

	edited := b.send(form, url.Values{"parameter.shade": {"blue"}})
	require.Contains(t, edited.text, "already sent with other values")
	c, err := client.New("http://" + s.at)
	require.NoError(t, err)
	count := func() int {
		runs, err := c.Runs(t.Context(), "web/devel/paint", client.RunFilter{})
		require.NoError(t, err)
		return len(runs.Items)
	}
	require.Equal(t, 1, count())
	b.send(edited, nil)
	require.Equal(t, 2, count(), "once the user has been told")
}

func TestCreateToken_LeavesNoTokenThatNobodyHasSeen(t *testing.T) {
	t.Parallel()
	s, _ := newOpenSite(t)
	b, edits := s.browse(), url.Values{"description": {"ci"}, "team": {"web"}, "expires_in": {"2d"}}
	form := b.open("/ui/tokens/do/create")
	shown := func() string {
		return regexp.MustCompile(`copyable"><code>(.+?)<`).FindStringSubmatch(b.send(form, edits).text)[1]
	}
	first := shown()
	require.Equal(t, first, shown())
	s.restart()
	second := shown()
	require.NotEqual(t, first, second)

	c, err := client.New("http://" + s.at)
	require.NoError(t, err)
	active, err := c.Tokens(t.Context(), client.TokenFilter{State: api.TokenActive})
	require.NoError(t, err)
	require.Len(t, active.Items, 1)
	require.Contains(t, second, active.Items[0].ID)
	require.WithinDuration(t, time.Now().Add(48*time.Hour), *active.Items[0].ExpiresAt, time.Hour)
	require.Contains(t, b.open("/ui/tokens/"+active.Items[0].ID+"/do/revoke").text, `href="/ui/tokens" data-close`)
}

func TestForms_PutErrorsBesideTheirFields(t *testing.T) {
	t.Parallel()
	s, c := newOpenSite(t)
	putJob(t, c, paintJob)
	b := s.browse()
	for _, test := range []struct{ path, name, value, want string }{
		{"/ui/jobs/web/devel/paint/do/run", "parameter.width", "wide", "whole number"},
		{"/ui/jobs/web/devel/paint/do/run", "resources.cpus", "many", "many"},
		{"/ui/jobs/web/devel/paint/do/pause", "for", "5", "write it with a unit"},
		{"/ui/jobs/web/devel/paint/do/pause", "for", "9000h", "This is"},
		{"/ui/teams/web/do/quota", "weight", "1000", "from 0.01 to 100"},
		{"/ui/teams/web/do/quota", "weight", "0", "above 0"},
	} {
		p := b.submit(test.path, url.Values{test.name: {test.value}, "parameter.shade": {"red"}})
		require.Equal(t, http.StatusUnprocessableEntity, p.status, test)
		require.Regexp(t, `name="`+test.name+`" value="`+test.value+`"[^>]*><span class="invalid">[^<]*`+test.want, p.text)
		require.NotRegexp(t, `\b(body|query)\.\w`, p.text)
	}
	require.Empty(t, formOf(b.open("/ui/jobs/web/devel/paint/do/run")).Get("parameter.shade"), "it has no default")
}

func TestSetQuota_KeepsWhatItHasNotShown(t *testing.T) {
	t.Parallel()
	s, c := newOpenSite(t)
	set := func(other string, weight float64) {
		limits, err := api.ParseAllowance(other)
		require.NoError(t, err)
		_, err = c.SetQuota(t.Context(), "web", api.QuotaRequest{Other: limits, Weight: weight}, client.WriteOptions{})
		require.NoError(t, err)
	}
	requireQuota := func(want ...any) {
		t.Helper()
		q, err := c.Quota(t.Context(), "web")
		require.NoError(t, err)
		require.Equal(t, want, []any{q.Production.String(), q.Other.String(), q.Weight})
	}
	set("cpus=2", 3)
	b := s.browse()
	exists := b.submit("/ui/teams/do/quota", url.Values{"team": {"web"}, "production": {"cpus=40"}})
	require.Contains(t, exists.text, "The quota of team web already exists")
	requireQuota("", "cpus=2", 3.0)
	b.send(exists, nil)
	requireQuota("cpus=40", "cpus=2", 3.0)

	row := b.open("/ui/teams/web/do/quota")
	set("cpus=7", 3)
	conflict := b.send(row, url.Values{"weight": {"5"}})
	require.Contains(t, conflict.text, `<td class="old">cpus=2</td><td class="new">cpus=7</td>`)
	b.send(conflict, nil)
	requireQuota("", "cpus=7", 5.0)
}

func TestStoreSecret_AsksBeforeItReplaces(t *testing.T) {
	t.Parallel()
	s, c := newOpenSite(t, func(s *site) {
		s.config.Secrets.Key = filepath.Join(t.TempDir(), "key")
		require.NoError(t, os.WriteFile(s.config.Secrets.Key, []byte(secrets.NewKey()+"\n"), 0o600))
	})
	b := s.browse()
	b.submit("/ui/secrets/do/set", url.Values{"secret": {"web/db"}, "field": {"password"}, "value": {"one"}})
	exists := b.submit("/ui/secrets/do/set", url.Values{"secret": {"web/db"}, "field": {"password"}, "value": {"two"}})
	require.Contains(t, exists.text, "Secret web/db already exists")
	secret, err := c.Secret(t.Context(), "web/db")
	require.NoError(t, err)
	require.Len(t, secret.Versions, 1)
	require.Contains(t, b.send(exists, url.Values{"value": {"two"}}).text, "Stored web/db (version 2)")

	exists = b.submit("/ui/secrets/do/set", url.Values{"secret": {"web/db"}, "field": {"password"}, "value": {"3"}})
	require.Contains(t, b.send(exists, url.Values{"secret": {"web/db2"}, "value": {"3"}}).text, "Stored web/db2")
}

func TestForms_ActOnlyOnThePreviewThatWasShown(t *testing.T) {
	t.Parallel()
	s, c := newOpenSite(t)
	for _, command := range []string{"./v1", "./v2", "./v3"} {
		putJob(t, c, strings.Replace(paintJob, `"true"`, `"`+command+`"`, 1))
	}
	b := s.browse()
	unseen := b.submit("/ui/jobs/web/devel/paint/do/rollback", url.Values{"to": {"1"}})
	require.Regexp(t, `(?s)had not been shown.*<del>command: ./v3 → ./v2</del>.*<p>command: ./v3 → ./v1`, unseen.text)
	require.Contains(t, b.send(unseen, url.Values{"reason": {"needs no preview"}}).text, "Started the rollback")
	j, err := c.Job(t.Context(), "web/devel/paint")
	require.NoError(t, err)
	require.Equal(t, "./v1", j.Spec.Command)
}

func TestPause_KeepsItsReasonWithAnotherEnd(t *testing.T) {
	t.Parallel()
	s, c := newSiteWithPendingJob(t, 0)
	_, err := c.PauseJobFor(t.Context(), pendingJob, "incident 7", time.Hour, client.WriteOptions{})
	require.NoError(t, err)
	s.browse().submit("/ui/jobs/"+pendingJob+"/do/pause", url.Values{"for": {"3h"}})
	j, err := c.Job(t.Context(), pendingJob)
	require.NoError(t, err)
	require.Equal(t, "incident 7", j.PauseReason)
	require.Greater(t, time.Until(j.Timed[0].Until), 2*time.Hour)
}

func TestScale_StaysTemporaryUnlessEdited(t *testing.T) {
	t.Parallel()
	s, c := newSiteWithPendingJob(t, 0)
	_, err := c.ScaleJobFor(t.Context(), pendingJob, 3, time.Hour, client.WriteOptions{})
	require.NoError(t, err)
	scaled := s.browse().submit("/ui/jobs/"+pendingJob+"/do/scale", url.Values{"instances": {"4"}})
	require.Contains(t, scaled.text, "from 3 to 4")
	j, err := c.Job(t.Context(), pendingJob)
	require.NoError(t, err)
	require.Len(t, j.Timed, 1)
	require.Equal(t, "scale to 0", j.Timed[0].Revert)
}

func TestForms_KeepAColleaguesChangeTemporary(t *testing.T) {
	t.Parallel()
	s, c := newSiteWithPendingJob(t, 0)
	b, path := s.browse(), "/ui/jobs/"+pendingJob+"/do/"
	scale, pause := b.open(path+"scale"), b.open(path+"pause")
	_, err := c.ScaleJobFor(t.Context(), pendingJob, 3, time.Hour, client.WriteOptions{})
	require.NoError(t, err)
	require.Contains(t, b.send(b.send(scale, nil), nil).text, "Scaled")
	_, err = c.PauseJobFor(t.Context(), pendingJob, "incident 7", time.Hour, client.WriteOptions{})
	require.NoError(t, err)
	require.Contains(t, b.send(b.send(pause, nil), url.Values{"reason": {"incident 8"}}).text, "Paused")
	j, err := c.Job(t.Context(), pendingJob)
	require.NoError(t, err)
	require.Len(t, j.Timed, 2)
}

func TestRollback_SaysThatItIsAlreadyUnderWay(t *testing.T) {
	t.Parallel()
	const job = "/jobs/web/prod/shop"
	text := renderOver(t, "/ui"+job+"/do/rollback?to=3", map[string]any{
		"/v1" + job + "/deploys/3": api.Deploy{Number: 3},
		"/v1" + job: api.Job{Job: "web/prod/shop", Actions: api.Actions{"roll-back"},
			RolledBack:   &api.RolledBack{Message: "it is already returning to deploy 3"},
			LatestDeploy: &api.Deploy{Number: 4, Rollout: &api.Rollout{Back: 3}}},
	})
	require.Contains(t, text, "is already returning to deploy 3")
	require.NotContains(t, text, "Returns to deploy")
}

func TestRollback_AsksBeforeItSupersedesADeploy(t *testing.T) {
	t.Parallel()
	s, c := newOpenSite(t)
	deploy := func(number uint32, instances string) {
		putJob(t, c, fmt.Sprintf(`{"job": %q, "kind": "service", "command": "./v%d", "instances": %s,
			"resources": {"cpus": 1000, "memory": "64MiB"}}`, pendingJob, number, instances))
		if instances == "0" {
			_, err := c.AwaitDeploy(t.Context(), pendingJob, number, time.Minute)
			require.NoError(t, err)
		}
	}
	deploy(1, "0")
	deploy(2, "0")
	deploy(3, "1") // it stays pending
	b, path := s.browse(), "/ui/jobs/"+pendingJob+"/do/rollback"
	require.Contains(t, b.open(path).text, "data-acts", "undoing it supersedes nothing")
	older := b.open(path + "?to=1")
	require.Contains(t, older.text, "Deploy 3 is in progress")
	require.NotContains(t, older.text, "data-acts")
	chosen := b.send(older, url.Values{"replace": {"yes"}, "preview": {"yes"}})
	require.Contains(t, b.send(chosen, nil).text, "Started the rollback")
}
