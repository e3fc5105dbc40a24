package ui_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPages_NameTheCluster(t *testing.T) {
	t.Parallel()
	b := newSite(t, "hush", func(s *site) { s.config.Cluster = "qa-east" }).browse()
	for _, p := range []page{b.open(host + "/ui/sign-in"), b.signIn("/ui"), b.open(host + "/ui/nothing")} {
		require.Contains(t, p.text, "· qa-east · Perigee</title>")
		require.Contains(t, p.text, ">qa-east</span>")
	}
	require.Contains(t, b.open(host+"/ui/pools/do/set").text, `In the cluster <b class="cluster">qa-east`)
}
