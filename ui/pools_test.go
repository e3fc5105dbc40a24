package ui_test

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

func TestPools_AreChangedOnlyByTheirTeam(t *testing.T) {
	t.Parallel()
	b := newSite(t, "hush").browse()
	require.Contains(t, b.signIn("/ui/pools").text, "There are no pools.")
	set := func(name, stages string) page {
		return b.submit(host+"/ui/pools/do/set",
			url.Values{"name": {name}, "slots": {"4"}, "stages": {stages}})
	}
	require.Contains(t, set("web/db", "prod,devel").text, ">devel, prod<")
	exists := set("web/db", "")
	require.Contains(t, exists.text, "Pool web/db already exists, so nothing was done")
	require.Equal(t, "devel, prod", formOf(exists).Get("stages"))
	require.Contains(t, b.submit("/ui/pools/do/set?pool=web/db", url.Values{"stages": {""}}).text, ">all<")
	for _, name := range []string{"other/db", "db", "web/db?x"} {
		require.Equal(t, http.StatusUnprocessableEntity, set(name, "").status, name)
	}
	require.Contains(t, b.submit(host+"/ui/pools/do/remove?pool=web/db", url.Values{}).text, "There are no pools.")
}

// The cluster has no agents, so the task keeps its slot.
func TestPools_NameTheirHolders(t *testing.T) {
	t.Parallel()
	s := newSite(t, "hush")
	s.config.Access.Mode, s.config.Access.OIDC.Issuer, s.config.Access.OIDC.ClientID = "open", "", ""
	s.restart()
	b := s.browse()
	b.submit(host+"/ui/pools/do/set", url.Values{"name": {"web/db"}, "slots": {"1"}})
	c, err := client.New("http://" + s.at)
	require.NoError(t, err)
	spec, err := api.DecodeSpec([]byte(`{"job": "web/devel/holder", "kind": "workflow",
		"tasks": {"load": {"pool": "db", "command": "true", "resources": {"cpus": 1, "memory": "64MiB"}}}}`))
	require.NoError(t, err)
	_, err = c.PutJob(t.Context(), spec, client.PutOptions{})
	require.NoError(t, err)
	_, err = c.StartRuns(t.Context(), spec.Job, []api.NewRun{{}}, client.WriteOptions{})
	require.NoError(t, err)
	require.Eventually(t, func() bool {
		return strings.Contains(b.open("/ui/pools").text, ">web/devel/holder</a> load ")
	}, time.Minute, 50*time.Millisecond, "the page names the workflow and its task")
}
