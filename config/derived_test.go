package config_test

import (
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/config"
)

func loadSettings(settings string) (*config.Server, error) {
	s, _, err := config.LoadServer("", strings.Fields(strings.ReplaceAll(" "+settings, " ", " PERIGEE_")), nil)
	return s, err
}

func TestClusterURL_OtherSettingsFollow(t *testing.T) {
	t.Parallel()
	const common = "API_CLUSTER_URL=https://example.com/perigee/"
	s, err := loadSettings(common + " SECRETS_KEY=/key SECRETS_VAULT_URL=https://vault SECRETS_VAULT_JWT_PATH=jwt")
	require.NoError(t, err)
	require.Equal(t, "https://example.com/perigee/v1/executor/perigee-executor", s.Executor.URL)
	require.Equal(t, "https://example.com/perigee", s.Identity.APIURL)
	require.Equal(t, "https://example.com/perigee", s.Identity.Issuer)
	require.Equal(t, "http://10.0.0.1:7300/perigee", s.API.URL(&net.TCPAddr{IP: net.IPv4(10, 0, 0, 1), Port: 7300}))

	s, err = loadSettings(common + " EXECUTOR_URL=https://files/executor")
	require.NoError(t, err)
	require.Equal(t, "https://files/executor", s.Executor.URL)
	require.Empty(t, s.Identity.Issuer, "there is no key for it")

	_, err = loadSettings(common + " API_PUBLIC_URL=https://one.example.com")
	require.ErrorContains(t, err, "must have the same path as api.cluster_url")
}

func TestServerSets_GetTheJournalsCredentialsOnlyInItsEnsemble(t *testing.T) {
	t.Parallel()
	for servers, want := range map[string]string{"b:2181,a:2181": "perigee:hush", "a:2181,c:2181": ""} {
		s, err := loadSettings("JOURNAL_URL=zk://a:2181,b:2181/perigee JOURNAL_CREDENTIALS=perigee:hush " +
			"ANNOUNCE_ZOOKEEPER=zk://" + servers + "/services")
		require.NoError(t, err)
		require.Equal(t, want, s.Announce.Credentials)
	}
}
