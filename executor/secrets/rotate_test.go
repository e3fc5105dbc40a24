package secrets

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

const (
	account = "vault:database/creds/shop#username"
	pki     = "vault:pki/issue/shop?common_name=shop#"
	static  = "vault:database/static-creds/shop#"
)

func accountAndCert(file bool) map[string]api.Secret {
	return map[string]api.Secret{"DB_USER": {From: account, File: file},
		"cert": {From: pki + "certificate", File: true}, "CA": {From: pki + "issuing_ca"}}
}

func (s *Secrets) value(name string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return string(s.values[name])
}

func advance(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// failing fails requests below a path during an interval.
func failing(prefix string, status int, from, until time.Duration) func(string, time.Duration) int {
	return func(path string, elapsed time.Duration) int {
		if strings.HasPrefix(path, prefix) && from <= elapsed && elapsed < until {
			return status
		}
		return 0
	}
}

func runOnFakeClock(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name, func(t *testing.T) { synctest.Test(t, test) })
}

func TestVariableOutlivesCertificates(t *testing.T) {
	for name, f := range map[string]*fakeVault{
		"no fault":        {},
		"Vault is sealed": {fault: failing("", 503, 19*time.Minute, 29*time.Minute)},
		"no scheduler":    {fault: failing("executor/", 503, time.Minute, 24*time.Hour)},
		"slow certificates": {fault: func(path string, elapsed time.Duration) int {
			if path == "pki/issue/shop" && elapsed < time.Hour {
				time.Sleep(15 * time.Minute)
			}
			return 0
		}},
	} {
		runOnFakeClock(t, name, func(t *testing.T) {
			s := f.mustOpen(t, accountAndCert(false))
			user := s.Variables()["DB_USER"]
			for minute := range 600 {
				advance(time.Minute)
				require.True(t, f.isValid(user), "account in minute %d", minute)
				require.True(t, f.isValid(s.value("cert")), "certificate in minute %d", minute)
			}
			require.Equal(t, user, s.Variables()["DB_USER"])
			require.Empty(t, f.restarts())
			s.Close()
			require.False(t, f.isValid(user), "revoked")
		})
	}
}

func TestFileIsAlwaysValid(t *testing.T) {
	for name, f := range map[string]*fakeVault{
		"a new CA":             {newCAAfter: 25 * time.Minute},
		"max TTL of the lease": {accountMax: 47 * time.Minute},
		"max TTL of the token": {tokenMax: 95 * time.Minute},
		"batch tokens":         {batch: true},
		"another path fails":   {tokenMax: time.Hour, fault: failing("pki/", 403, time.Minute, 2*time.Hour)},
	} {
		runOnFakeClock(t, name, func(t *testing.T) {
			s := f.mustOpen(t, accountAndCert(true))
			users := map[string]bool{}
			for minute := range 600 {
				user := s.value("DB_USER")
				users[user] = true
				advance(time.Minute)
				require.True(t, f.isValid(user), "minute %d", minute)
			}
			require.LessOrEqual(t, len(users), 21)
			require.Empty(t, f.restarts())
			s.Close()
			for user := range users {
				require.True(t, f.batch || !f.isValid(user), "revoked")
			}
		})
	}
}

func TestExpiringVariableRequestsRestart(t *testing.T) {
	for reason, test := range map[string]struct {
		vault   *fakeVault
		expires time.Duration
	}{
		"the lease of database/creds/shop is reaching its max TTL": {&fakeVault{accountMax: time.Hour}, time.Hour},

		"the task's Vault token is reaching its max TTL": {&fakeVault{tokenMax: 2 * time.Hour}, 2 * time.Hour},

		"set token_type=service":          {&fakeVault{batch: true}, tokenTTL},
		"update on auth/token/renew-self": {&fakeVault{fault: failing("auth/", 403, 0, time.Hour)}, tokenTTL},
		"update on sys/leases/renew":      {&fakeVault{fault: failing("sys/leases/", 403, 0, time.Hour)}, accountTTL},
	} {
		runOnFakeClock(t, reason, func(t *testing.T) {
			f := test.vault
			user := f.mustOpen(t, accountAndCert(false)).Variables()["DB_USER"]
			advance(test.expires/2 - time.Second)
			require.Empty(t, f.restarts())
			advance(test.expires/2 - 4*time.Minute)
			at := f.start.Add(test.expires).UTC().Format(time.TimeOnly)
			require.Regexp(t, "^DB_USER will expire at "+at+" UTC: .*"+reason+"$", f.restarts())
			advance(4 * time.Minute)
			require.True(t, f.isValid(user), "renewed to the last second")
		})
	}
}

func TestLongOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeVault{fault: failing("", 503, time.Minute, 61*time.Minute)}
		s := f.mustOpen(t, accountAndCert(false))
		advance(accountTTL - time.Second)
		require.Empty(t, f.restarts())
		advance(45 * time.Minute)
		require.Regexp(t, "^DB_USER expired by 00:20:00 UTC: .* could not be renewed: .*503$", f.restarts())
		require.True(t, f.isValid(s.value("DB_USER")))
		require.True(t, f.isValid(s.value("cert")))
	})
}

func TestRestartWaitsForANewCredential(t *testing.T) {
	split := map[string]api.Secret{"DB_USER": {From: account},
		"password": {From: "vault:database/creds/shop#password", File: true}}
	for name, specs := range map[string]map[string]api.Secret{"variable": accountAndCert(false), "split": split} {
		runOnFakeClock(t, name, func(t *testing.T) {
			f := &fakeVault{accountMax: time.Hour, fault: failing("database/", 500, time.Minute, 2*time.Hour)}
			f.mustOpen(t, specs)
			advance(2*time.Hour - time.Second)
			require.Empty(t, f.restarts())
			require.True(t, f.isBlocked.Load())
			advance(time.Minute)
			require.Contains(t, f.restarts(), "DB_USER expired by 01:00:00")
			require.False(t, f.isBlocked.Load())
		})
	}
}

func TestStaticRole(t *testing.T) {
	for _, file := range []bool{true, false} {
		runOnFakeClock(t, fmt.Sprint("file=", file), func(t *testing.T) {
			f := &fakeVault{tokenMax: 2 * time.Hour}
			s := f.mustOpen(t, map[string]api.Secret{
				"USER": {From: static + "username"}, "PASSWORD": {From: static + "password", File: file}})
			advance(time.Second)
			for rotation := 1; rotation <= 10; rotation++ {
				advance(staticPeriod + staticDelay)
				require.Equal(t, fmt.Sprint(rotation), s.value("PASSWORD"))
			}
			if file {
				require.Empty(t, f.restarts(), "the user name does not change")
			} else {
				require.Equal(t, 10, strings.Count(f.restarts(), "PASSWORD expired: Vault has rotated the static role"))
			}
		})
	}
}

func TestStaticRole_Schedule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeVault{}
		s := f.mustOpen(t, map[string]api.Secret{
			"PASSWORD": {From: "vault:database/static-creds/scheduled#password", File: true}})
		advance(staticDelay + time.Second)
		for rotation := 1; rotation <= 10; rotation++ {
			advance(staticPeriod)
			require.Equal(t, fmt.Sprint(rotation), s.value("PASSWORD"))
		}
	})
}

func TestStaticRole_ManualRotation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeVault{}
		s := f.mustOpen(t, map[string]api.Secret{"PASSWORD": {From: "vault:database/static-creds/manual#password"}})
		advance(time.Hour)
		require.Empty(t, f.restarts())
		f.manualRotations.Add(1)
		advance(maxStaticAge)
		require.Equal(t, "1", s.value("PASSWORD"))
		require.Contains(t, f.restarts(), "PASSWORD expired: Vault has rotated the static role")
	})
}

func TestLaggingStandby(t *testing.T) {
	for _, test := range []struct {
		path   string
		status int
		want   string
	}{
		{"sys/wrapping/unwrap", 400, "somebody else has used"},
		{"database/", 403, "does not let team shop read"},
	} {
		runOnFakeClock(t, test.path, func(t *testing.T) {
			f := &fakeVault{fault: failing(test.path, test.status, 0, 10*time.Second)}
			require.True(t, f.isValid(f.mustOpen(t, accountAndCert(false)).value("DB_USER")))
			f = &fakeVault{fault: failing(test.path, test.status, 0, 12*time.Second)}
			_, err := f.open(t, accountAndCert(false))
			require.ErrorContains(t, err, test.want)
		})
	}
}

func TestEquivalentParametersShareAResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := new(fakeVault).mustOpen(t, map[string]api.Secret{
			"A": {From: "vault:pki/issue/shop?common_name=*.shop&ttl=1h#certificate"},
			"B": {From: "vault:pki/issue/shop?ttl=1h&common_name=%2A.shop#certificate"},
			"C": {From: "vault:pki/issue/shop?ttl=2h&common_name=*.shop#certificate"},
		})
		require.Equal(t, s.value("A"), s.value("B"))
		require.NotEqual(t, s.value("A"), s.value("C"))
	})
}

func TestFileMatchesVariableUntilExpiry(t *testing.T) {
	for name, f := range map[string]*fakeVault{"lease": {accountMax: time.Hour}, "token": {tokenMax: time.Hour}} {
		runOnFakeClock(t, name, func(t *testing.T) {
			s := f.mustOpen(t, map[string]api.Secret{
				"DB_USER":  {From: account},
				"password": {From: "vault:database/creds/shop#password", File: true},
			})
			password := s.value("password")
			advance(time.Hour - time.Second)
			require.Equal(t, password, s.value("password"))
			require.Contains(t, f.restarts(), "DB_USER will expire")
		})
	}
}
