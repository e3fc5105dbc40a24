package devcluster_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/devcluster"
)

func TestRun_FirstResponseHasAllAgents(t *testing.T) {
	t.Parallel()
	const agents = 100
	c := start(t, devcluster.Options{Dir: t.TempDir(), Listen: "127.0.0.1:0",
		Agents: make([]devcluster.AgentOptions, agents)})
	resp, err := http.Post("http://"+c.MasterAddr()+"/api/v1", "application/json",
		strings.NewReader(`{"type":"GET_AGENTS"}`))
	require.NoError(t, err)
	defer resp.Body.Close()
	var response struct {
		List struct{ Agents []struct{} } `json:"get_agents"`
	}
	require.NoError(t, json.NewDecoder(resp.Body).Decode(&response))
	require.Len(t, response.List.Agents, agents)
}
