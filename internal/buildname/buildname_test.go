package buildname

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

const commit = "9f86d081884c7d659a2feaa0c55ad015a3bf4f1b"

func fetching(uris ...string) (s api.Spec) {
	for _, uri := range uris {
		s.Artifacts = append(s.Artifacts, api.Artifact{URI: uri})
	}
	return s
}

func TestOf(t *testing.T) {
	for want, spec := range map[string]api.Spec{
		"app-9f86d08.pex":          fetching("https://b/proxy-7.1.tgz", "https://b/app-9f86d08.pex"),
		"app-0123456.pex":          fetching("https://ann:hunter2@b/app-0123456.pex?token=abcdef123"),
		"9f86d081884c/app.pex":     fetching("s3://b/" + commit + "/linux/app.pex"),
		"812/app.pex":              fetching("https://b/812/app.pex"),
		"app-20270102150405.pex":   fetching("https://b/app-20270102150405.pex"),
		"s3sync.pex@9f86d081884c":  {Artifacts: []api.Artifact{{URI: "https://b/s3sync.pex", SHA256: commit}}},
		"shop:1.4":                 {Image: "registry:5000/web/shop:1.4@sha256:" + commit},
		"shop:latest@9f86d081884c": {Image: "web/shop:latest@sha256:" + commit},
		"v7":                       {Image: "python:3.12", Labels: map[string]string{"version": "v7"}},
		"1234e56":                  {Env: map[string]string{"BUILD": "1", "GIT_SHA": "1234e56"}},
		"9f86d08":                  {Command: "/opt/app-9f86d08/run"},
		"":                         {Command: "sleep 1000000 --password=" + commit, Env: map[string]string{"K": commit}},
	} {
		b := Of(spec)
		require.Equal(t, want, b.Name)
		require.NotRegexp(t, "hunter2|abcdef123", fmt.Sprint(b))
	}
}

func TestOf_IsBounded(t *testing.T) {
	var uris []string
	for i := range maxTerms + 1 {
		uris = append(uris, fmt.Sprintf("https://b/%s-%d", strings.Repeat("x", 200), i))
	}
	b := Of(fetching(uris...))
	require.Len(t, b.Terms, maxTerms)
	require.Equal(t, "…"+strings.Repeat("x", maxName-3)+"-0", b.Name)
}

func TestCommitOf(t *testing.T) {
	require.Equal(t, commit, CommitOf(map[string]string{"commit": "https://git/web/commit/" + commit}, "Fix"))
	require.Equal(t, "9f86d081", CommitOf(nil, "Revert 1234e56 (9f86d081)"))
	require.Empty(t, CommitOf(nil, "Revert 1234e56 (again)"))
}
