package e2e

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/tlstest"
)

// acls is the JSON of Mesos's --acls.
type acls map[string]any

var anyEntity = map[string]any{"type": "ANY"}

func entity(value string) map[string]any { return map[string]any{"values": []string{value}} }

func (a acls) allow(name string, principals any, field string, objects any) {
	a[name] = []any{map[string]any{"principals": principals, field: objects}}
}

// documentedACLs returns the ACLs of masters and agents that allow the principal perigee what docs/reference/mesos.md
// lists, and no more.
func documentedACLs(t *testing.T) (masters, agents acls) {
	t.Helper()
	page, err := os.ReadFile("../../docs/reference/mesos.md")
	require.NoError(t, err)
	_, table, found := strings.Cut(string(page), "| ACL | On | Object | Without it |\n| --- | --- | --- | --- |\n")
	require.True(t, found, "docs/reference/mesos.md has no table of ACLs")
	table, _, _ = strings.Cut(table, "\n\n")
	masters, agents = acls{"permissive": false}, acls{"permissive": false}
	objects := map[string]any{
		"any":               anyEntity,
		"`mesos.role`":      entity("perigee"),
		"`mesos.user`":      entity("root"),
		"`mesos.principal`": entity("perigee"),
		"`/containers`":     entity("/containers"),
	}
	for row := range strings.Lines(table) {
		cells := strings.Split(row, " | ")
		field, object, _ := strings.Cut(cells[2], ": ")
		require.Contains(t, objects, object, row)
		for _, name := range regexp.MustCompile(`[a-z_]+`).FindAllString(cells[0], -1) {
			for on, list := range map[string]acls{"masters": masters, "agents": agents} {
				if strings.Contains(cells[1], on) {
					list.allow(name, entity("perigee"), strings.Trim(field, "`"), objects[object])
				}
			}
		}
	}
	return masters, agents
}

// StartHardened starts a cluster with credentials, executor authentication, the documented ACLs, and TLS if Mesos has
// it. It returns the flags that a scheduler needs there. The cluster's operator calls have the principal operator.
func StartHardened(t *testing.T) (*Cluster, []string) {
	t.Helper()
	if !mesostest.Enabled() {
		t.Skip("needs real Mesos: devcluster has neither ACLs nor executor authentication")
	}
	dir := t.TempDir()
	write := func(name string, content any) string {
		text, err := json.Marshal(content)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), text, 0o600))
		return filepath.Join(dir, name)
	}
	masterACLs, agentACLs := documentedACLs(t)
	masterACLs.allow("register_agents", anyEntity, "agents", anyEntity)
	masterACLs.allow("update_maintenance_schedules", entity("operator"), "machines", anyEntity)
	secret, operatorSecret := rand.Text(), rand.Text()
	opts := mesostest.Options{
		Agents: []mesostest.AgentOptions{{Images: true}, {Images: true}},
		Credentials: write("credentials.json", map[string]any{"credentials": []map[string]string{
			{"principal": "perigee", "secret": secret}, {"principal": "operator", "secret": operatorSecret}}}),
		MasterFlags: []string{"--acls=file://" + write("master-acls.json", masterACLs)},
		AgentFlags:  []string{"--acls=file://" + write("agent-acls.json", agentACLs)},
	}
	flags := []string{"--mesos-principal", "perigee", "--mesos-secret", secret}
	client, scheme := http.DefaultClient, "http"
	if mesostest.HasSSL() {
		opts.AgentFlags = append(opts.AgentFlags,
			"--authenticate_http_executors=true", "--jwt_secret_key="+write("jwt.key", rand.Text()))
	}
	tlsErr := CheckMesosTLS(t)
	t.Run("TLS", func(t *testing.T) {
		if tlsErr != nil {
			t.Skipf("the cluster runs without TLS: %v", tlsErr)
		}
		authority := tlstest.NewAuthority(t, dir)
		opts.TLS = &mesostest.TLS{Cert: filepath.Join(dir, "cert.pem"), Key: filepath.Join(dir, "key.pem")}
		authority.IssueMesos(opts.TLS.Cert, opts.TLS.Key, "127.0.0.1", "127.0.0.2")
		flags = append(flags, "--mesos-tls", "--mesos-ca", authority.File)
		client, scheme = mesosClient(authority), "https"
	})
	c := StartCluster(t, "hardened", opts)
	c.operator, c.operatorURL = client, fmt.Sprintf("%s://operator:%s@%s/api/v1", scheme, operatorSecret, c.Master)
	return c, flags
}
