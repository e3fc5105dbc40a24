package executor_test

import (
	"crypto/tls"
	"database/sql"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
	"github.com/perigee-sched/perigee/internal/testsupport/vaulttest"
	"github.com/perigee-sched/perigee/internal/vaultapi"
	"github.com/perigee-sched/perigee/scheduler/store/history/pgtest"
)

// withVault returns a scheduler that logs in to Vault as team shop, whose secrets are at secret/data/shop and kv/shop.
func withVault(t testing.TB, v *vaulttest.Server, ttl, maximum time.Duration) *secretServer {
	k := newSecretServer(t, nil)
	k.vault.Store(new(asShop(v, ttl, maximum)))
	return k
}

func asShop(v *vaulttest.Server, ttl, maximum time.Duration) loginFunc {
	role, secret := v.Role("shop", ttl, maximum, "secret/data/shop", "kv/shop")
	return func() (*api.VaultAccess, error) { return v.Access(role, secret) }
}

func fromVault(d *api.Definition, variable, file string) *api.Definition {
	return withSecrets(d,
		map[string]api.Secret{"VARIABLE": {From: "vault:" + variable},
			"vault-file": {From: "vault:" + file, File: true}})
}

func TestVault_BothVersionsOfKV(t *testing.T) {
	t.Parallel()
	v := vaulttest.Start(t)
	k := withVault(t, v, time.Minute, time.Hour)
	v.Write("secret/data/shop/db", object{"data": object{"password": "correct-horse", "port": 5432}})
	v.Write("kv/shop/tls", object{"key": "line 1\nline 2\n", "more": object{"a": 1}})
	d := fromVault(definition(`echo "$VARIABLE $PORT_OF_DB $MORE"; cat secrets/vault-file; exec sleep 1000`),
		"secret/data/shop/db#password", "kv/shop/tls#key")
	d.Spec.Secrets["PORT_OF_DB"], d.Spec.Secrets["MORE"] = api.Secret{From: "vault:secret/data/shop/db#port"},
		api.Secret{From: "vault:kv/shop/tls#more"}
	r := start(t, d, withSchedulers(k.URL))
	r.eventually("output", func() bool {
		return r.file("logs/stdout") == "correct-horse 5432 {\"a\":1}\nline 1\nline 2\n"
	})
	r.eventually("the end of a login that is not needed any more", func() bool { return v.Logins() == 0 })
}

func TestVault_PermanentErrors(t *testing.T) {
	t.Parallel()
	v := vaulttest.Start(t)
	v.Write("secret/data/shop/db", object{"data": object{"password": "correct-horse"}})
	v.Write("secret/data/pay/db", object{"data": object{"password": "correct-horse"}})
	for from, want := range map[string]string{
		"secret/data/shop/none#x": "there is no secret/data/shop/none in Vault",
		"secret/data/shop/db#x":   "secret VARIABLE: secret/data/shop/db in Vault has no field x, but password",
		"secret/data/pay/db#x":    "Vault does not let team shop read secret/data/pay/db: the policy of its role",
		"secret/shop/db#x":        "In version 2 of its KV engine, the path would be secret/data/shop/db",
	} {
		t.Run(from, func(t *testing.T) {
			t.Parallel()
			d := withSecrets(definition("touch ran"), map[string]api.Secret{"VARIABLE": {From: "vault:" + from}})
			d.Job = "shop/devel/hello"
			r := start(t, d, withSchedulers(withVault(t, v, time.Minute, time.Hour).URL))
			require.Contains(t, r.await("FAILED").Message, want)
			require.Equal(t, 0, r.exit())
			require.NoFileExists(t, r.sandbox+"/ran")
		})
	}
}

// A task gets a certificate from Vault together with its key, and both are rotated before they expire.
func TestVault_Certificates(t *testing.T) {
	t.Parallel()
	v := vaulttest.Start(t)
	v.Write("sys/mounts/pki", object{"type": "pki"})
	v.Write("pki/root/generate/internal", object{"common_name": "shop's authority"})
	v.Write("pki/roles/shop", object{"allow_any_name": true, "ttl": "6s", "not_before_duration": "1s"})
	role, secret := v.Role("shop", time.Minute, time.Hour, "pki/issue")
	k := newSecretServer(t, nil)
	k.vault.Store(new(loginFunc(func() (*api.VaultAccess, error) { return v.Access(role, secret) })))
	const from = "vault:pki/issue/shop?common_name=api.shop.example#"
	d := withSecrets(definition("cp secrets/cert.pem secrets/key.pem .; "+
		"until ! cmp -s cert.pem secrets/cert.pem; do sleep 0.05; done; cp secrets/cert.pem next.pem; exec sleep 1000"),
		map[string]api.Secret{"cert.pem": {From: from + "certificate", File: true},
			"key.pem": {From: from + "private_key", File: true}, "CHAIN": {From: from + "ca_chain"}})
	r := start(t, d, withSchedulers(k.URL))
	r.eventually("another certificate", func() bool { return r.file("next.pem") != "" })
	pair, err := tls.X509KeyPair([]byte(r.file("cert.pem")), []byte(r.file("key.pem")))
	require.NoError(t, err)
	require.Equal(t, []string{"api.shop.example"}, pair.Leaf.DNSNames)

	d = withSecrets(definition("true"), map[string]api.Secret{"CERT": {From: "vault:pki/issue/shop#certificate"}})
	require.Contains(t, start(t, d, withSchedulers(k.URL)).await("FAILED").Message,
		"takes parameters: write them as vault:pki/issue/shop?common_name=")
}

// Whoever has used a task's login may have its secrets, so the failure must be conspicuous.
func TestVault_LoginThatSomebodyElseHasUsed(t *testing.T) {
	t.Parallel()
	v := vaulttest.Start(t)
	v.Write("kv/shop/db", object{"password": "correct-horse"})
	k, valid := newSecretServer(t, nil), asShop(v, time.Minute, time.Hour)
	used := func() (*api.VaultAccess, error) {
		access, err := valid()
		if err == nil {
			_, err = (&vaultapi.Client{URL: v.URL, Token: access.Token, HTTP: http.DefaultClient}).Do(t.Context(),
				http.MethodPost, "sys/wrapping/unwrap", nil)
		}
		return access, err
	}
	k.vault.Store(new(loginFunc(used)))
	d := func() *api.Definition {
		return fromVault(definition("true"), "kv/shop/db#password", "kv/shop/db#password")
	}
	require.Contains(t, start(t, d(), withSchedulers(k.URL)).await("FAILED").Message,
		"somebody else has used this task's login to Vault")

	// An expired login is no cause for alarm: the task gets a new one.
	k.vault.Store(new(loginFunc(func() (*api.VaultAccess, error) {
		k.vault.Store(&valid)
		access, err := used()
		if err == nil {
			access.Valid = 1
		}
		return access, err
	})))
	start(t, d(), withSchedulers(k.URL)).await("FINISHED")
}

// A starting task waits while Vault is sealed. A running task continues.
func TestVault_Sealed(t *testing.T) {
	t.Parallel()
	v := vaulttest.Start(t, vaulttest.Leased)
	v.Write("kv/shop/db", object{"password": "correct-horse", "ttl": "4s"})
	k := withVault(t, v, time.Minute, time.Hour)
	runs := start(t, fromVault(definition("exec sleep 1000"), "kv/shop/db#password", "kv/shop/db#password"),
		withSchedulers(k.URL))
	runs.await("RUNNING")
	unseal := v.Seal()
	waits := start(t, fromVault(definition("true"), "kv/shop/db#password", "kv/shop/db#password"),
		withSchedulers(k.URL))
	update := waits.awaitMatch("the reason", func(s status) bool { return s.Message != "" })
	require.Equal(t, "waits for its secrets: Vault at "+v.URL+" is sealed", update.Message)
	runs.eventually("a renewal that fails", func() bool {
		return contains(runs.stderr.String(), "is sealed; retrying")
	})
	unseal()
	waits.await("FINISHED")
	require.Equal(t, "STARTING/fetch RUNNING/run", runs.updates())
}

// Credentials are renewed up to their maximum TTL. Then files are rotated, and a task with credentials in variables
// requests its replacement. All credentials are revoked at the end.
func TestVault_CredentialsExpire(t *testing.T) {
	t.Parallel()
	v := vaulttest.Start(t, vaulttest.Leased)
	v.Write("kv/shop/db", object{"password": "first", "ttl": "2s"})
	k := withVault(t, v, 4*time.Second, 8*time.Second)
	r := start(t, fromVault(definition(`until [ $(cat secrets/vault-file) = second ]; do sleep 0.05; done; `+
		`echo $VARIABLE; exec sleep 1000`),
		"kv/shop/db#password", "kv/shop/db#password"), withSchedulers(k.URL))
	r.await("RUNNING")
	v.Write("kv/shop/db", object{"password": "second", "ttl": "2s"})
	r.eventually("new credentials in the file", func() bool { return r.file("logs/stdout") == "first\n" })
	update := r.awaitMatch("a request for another task", func(s status) bool { return s.report.Expires != "" })
	require.Regexp(t, `^VARIABLE (will expire at|expired by) [\d:]+ UTC: the `, update.report.Expires)
	require.Equal(t, "RUNNING/run", update.String())
	r.agent.kill("task-1", -1)
	r.await("KILLED")
	require.Zero(t, v.Logins())
	require.Equal(t, 0, r.exit())
}

// After a long outage, Vault has revoked the token and all leases.
func TestVault_TokenRevoked(t *testing.T) {
	t.Parallel()
	v := vaulttest.Start(t, vaulttest.Leased)
	v.Write("kv/shop/db", object{"password": "first", "ttl": "2s"})
	k := withVault(t, v, time.Minute, time.Hour)
	d := withSecrets(definition(`until [ $(cat secrets/vault-file) = second ]; do sleep 0.05; done`),
		map[string]api.Secret{"vault-file": {From: "vault:kv/shop/db#password", File: true}})
	r := start(t, d, withSchedulers(k.URL))
	r.await("RUNNING")
	v.Stop()
	r.eventually("a renewal that fails", func() bool { return contains(r.stderr.String(), "cannot be reached") })
	v.Restart()
	v.Write("kv/shop/db", object{"password": "second", "ttl": "2s"})
	k.vault.Store(new(asShop(v, time.Minute, time.Hour)))
	r.await("FINISHED")
	for _, s := range r.agent.received() {
		require.Empty(t, s.report.Expires, fmt.Sprint("a file needs no other task: ", s))
	}
}

func TestVault_KVVersion(t *testing.T) {
	t.Parallel()
	v := vaulttest.Start(t)
	k := withVault(t, v, time.Minute, time.Hour)
	v.Write("secret/data/shop/db", object{"data": object{"password": "first"}})
	v.Write("secret/data/shop/db", object{"data": object{"password": "second"}})
	v.Write("kv/shop/db", object{"password": "only"})
	v.Write("secret/data/shop/null", object{"data": object{"password": nil}})
	job := func(from string) *api.Definition {
		d := definition(`test "$VARIABLE $(cat secrets/vault-file)" = "first second"`)
		return fromVault(d, from+"#password", "secret/data/shop/db#password")
	}
	start(t, job("secret/data/shop/db?version=1"), withSchedulers(k.URL)).await("FINISHED")
	for from, want := range map[string]string{
		"secret/data/shop/db?version=3":  "there is no version 3 of secret/data/shop/db",
		"secret/data/shop/db?version=":   `"" is not a version of secret/data/shop/db`,
		"secret/data/shop/db?version=-1": `"-1" is not a version of secret/data/shop/db`,
		"secret/data/shop/null":          "field password of secret/data/shop/null in Vault is null",
		"kv/shop/db?version=1":           "kv/shop/db in Vault has no versions",
	} {
		require.Contains(t, start(t, job(from), withSchedulers(k.URL)).await("FAILED").Message, want)
	}
}

func TestVault_ParametersDoNotOverwriteAKVSecret(t *testing.T) {
	t.Parallel()
	v := vaulttest.Start(t)
	k := withVault(t, v, time.Minute, time.Hour)
	v.Write("sys/policies/acl/shop", object{"policy": `path "kv/shop/*" { capabilities = ["read", "update"] }`})
	v.Write("kv/shop/db", object{"password": "precious"})
	job := fromVault(definition("true"), "kv/shop/db?verison=1#password", "kv/shop/db#password")
	message := start(t, job, withSchedulers(k.URL)).await("FAILED").Message
	require.Equal(t, `"precious"`, string(v.Do(http.MethodGet, "kv/shop/db").Data["password"]))
	require.Contains(t, message, "the only parameter of a KV secret is version")
}

// A user and a password from one path belong together, and the account lives as long as the task.
func TestVault_AccountInADatabase(t *testing.T) {
	t.Parallel()
	v := vaulttest.Start(t)
	server, err := pgtest.Start()
	testenv.Require(t, err)
	t.Cleanup(server.Close)
	db, err := sql.Open("pgx", server.URL("postgres"))
	require.NoError(t, err)
	defer db.Close()
	v.Write("sys/mounts/database", object{"type": "database"})
	v.Write("database/config/pg",
		object{"plugin_name": "postgresql-database-plugin", "allowed_roles": "shop",
			"connection_url": server.URL("postgres")})
	v.Write("database/roles/shop",
		object{"db_name": "pg", "default_ttl": "1h",
			"creation_statements": `CREATE ROLE "{{name}}" LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}'`})
	role, secret := v.Role("shop", time.Minute, time.Hour, "database/creds")
	k := newSecretServer(t, nil)
	k.vault.Store(new(loginFunc(func() (*api.VaultAccess, error) { return v.Access(role, secret) })))
	accounts := func() (names string) {
		require.NoError(t, db.QueryRowContext(t.Context(), `SELECT coalesce(string_agg(rolname, ' '), '')
			FROM pg_roles WHERE rolname LIKE 'v-%'`).Scan(&names))
		return names
	}
	r := start(t, withSecrets(definition(`echo "$DB_USER"; test -n "$DB_PASSWORD" && exec sleep 1000`),
		map[string]api.Secret{
			"DB_USER":     {From: "vault:database/creds/shop#username"},
			"DB_PASSWORD": {From: "vault:database/creds/shop#password"}}), withSchedulers(k.URL))
	r.eventually("the account", func() bool { return r.file("logs/stdout") != "" })
	require.Equal(t, r.file("logs/stdout"), accounts()+"\n", "a single one")
	r.agent.kill("task-1", -1)
	r.await("KILLED")
	r.eventually("the end of the account", func() bool { return accounts() == "" })
}

// While only schedulers can reach Vault, they must not log in repeatedly: Vault retains each token for its full TTL.
func TestVault_UnreachableFromAgents(t *testing.T) {
	t.Parallel()
	v := vaulttest.Start(t)
	k, shop := newSecretServer(t, nil), asShop(v, time.Minute, time.Hour)
	k.vault.Store(new(loginFunc(func() (*api.VaultAccess, error) {
		access, err := shop()
		access.URL = "http://" + testport.Closed(t)
		return access, err
	})))
	r := start(t, fromVault(definition("true"), "kv/shop/db#password", "kv/shop/db#password"), withSchedulers(k.URL))
	r.eventually("four attempts", func() bool {
		return strings.Count(r.stderr.String(), "no secrets yet: Vault at") == 4
	})
	require.Equal(t, 2, v.Logins(), "the login, and the token with which it is picked up")
	r.agent.kill("task-1", -1)
	r.await("KILLED")
	require.Equal(t, 0, r.exit())
}
