package httpapi_test

import (
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
)

// With access control, agents can download the executor from any scheduler with the key in the URL that
// Mesos received. To others, the executor does not exist.
func TestExecutor_TakesAKey(t *testing.T) { bubble.Run(t, testExecutor_TakesAKey) }
func testExecutor_TakesAKey(t *testing.T) {
	binary := filepath.Join(t.TempDir(), "perigee-executor")
	require.NoError(t, os.WriteFile(binary, []byte("#!executor"), 0o755))
	leader, standby, _ := beginPairOf(t, &pair{access: &httpapi.Access{Reads: httpapi.ReadsOpen}, executor: binary})
	admin := leader.token("admin", "*")
	sum := sumOf("#!executor")
	key := httpapi.ExecutorKey(leader.engine.View(), sum)
	require.Len(t, key, 64)
	require.Equal(t, key, httpapi.ExecutorKey(standby.engine.View(), strings.ToUpper(sum)))
	require.NotEqual(t, key, httpapi.ExecutorKey(leader.engine.View(), strings.Repeat("60", 32)))
	for _, w := range []*world{leader, standby} {
		require.Equal(t, "#!executor", w.do("GET", api.ExecutorPath+"?sha256="+sum+"&key="+key, "").body)
		require.Equal(t, http.StatusOK, w.do("HEAD", api.ExecutorPath+"?sha256="+sum+"&key="+key, "").status)
		nothing := w.do("GET", "/v1/executor/perigee-executer", "").problem(http.StatusNotFound)
		for _, query := range []string{"", "?sha256=" + sum, "?key=" + key, "?sha256=" + sum + "&key=",
			"?sha256=" + sum + "&key=" + key[1:],
			"?sha256=" + strings.Repeat("60", 32) + "&key=" + key, "?sha256=" + sum + "&key=" + strings.ToUpper(key)} {
			p := w.do("GET", api.ExecutorPath+query, "").problem(http.StatusNotFound)
			require.Equal(t, strings.Replace(nothing.Detail, "executer", "executor", 1), p.Detail, query)
			w.do("GET", api.ExecutorPath+query, "", admin).problem(http.StatusNotFound)
		}
	}
}

func sumOf(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:])
}

// During a rolling upgrade, agents reach any scheduler under a common name. Each scheduler must serve the
// executor with which the leader launches tasks, and never another, because Mesos would cache it under
// that name.
func TestExecutor_IsTheLeadersWhileSchedulersAreUpgraded(t *testing.T) {
	bubble.Run(t, testExecutor_IsTheLeadersWhileSchedulersAreUpgraded)
}
func testExecutor_IsTheLeadersWhileSchedulersAreUpgraded(t *testing.T) {
	before, after := filepath.Join(t.TempDir(), "before"), filepath.Join(t.TempDir(), "after")
	require.NoError(t, os.WriteFile(before, []byte("#!before"), 0o755))
	require.NoError(t, os.WriteFile(after, []byte("#!after"), 0o755))
	for _, access := range []*httpapi.Access{nil, {Reads: httpapi.ReadsOpen}} {
		leader, _, p := beginPairOf(t, &pair{access: access, executor: before})
		p.executor = after
		upgraded := p.start()
		url := func(sum string) string {
			if access == nil {
				return api.ExecutorPath + "?sha256=" + sum
			}
			return api.ExecutorPath + "?sha256=" + sum + "&key=" + httpapi.ExecutorKey(leader.engine.View(), sum)
		}
		a := upgraded.do("GET", url(sumOf("#!before")), "")
		require.Equal(t, http.StatusOK, a.status, a.body)
		require.Equal(t, "#!before", a.body)
		require.Equal(t, "#!after", upgraded.do("GET", url(sumOf("#!after")), "").body)
		for _, w := range []*world{leader, upgraded} {
			output := w.do("GET", url(sumOf("#!neither")), "").problem(http.StatusNotFound)
			require.Contains(t, output.Detail, "has another SHA-256, "+sumOf("#!before"))
		}
	}
}
