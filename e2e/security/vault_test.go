package security

import (
	"crypto/x509"
	"database/sql"
	"encoding/base64"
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

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
	"github.com/perigee-sched/perigee/internal/testsupport/vaulttest"
	"github.com/perigee-sched/perigee/scheduler/store/history/pgtest"
)

// vaultGuide returns the code blocks of one language from the Vault guide, without prompts.
func vaultGuide(t *testing.T, language string) (code string) {
	page, err := os.ReadFile("../../docs/users/secrets.md")
	require.NoError(t, err)
	_, guide, _ := strings.Cut(string(page), "\n## Vault\n")
	for _, block := range regexp.MustCompile("(?s)```"+language+"(\n.*?)```").FindAllStringSubmatch(guide, -1) {
		code += strings.ReplaceAll(block[1], "\n$ ", "\n")
	}
	require.NotEmpty(t, code)
	return code
}

// vaultService records a line each second. The test server trusts all passwords, so the query checks their expiry.
const vaultService = `
job: JOB
kind: service
resources: {cpus: 0.2, memory: 64MiB}
ready: {after: 100ms}
command: |
  query() {
    PSQL -XAt "DATABASE&user=$1" -c \
      "SELECT rolname FROM pg_roles WHERE rolname = user AND rolvaliduntil > now()" 2>&1
  }
  while sleep 1; do
    echo "$(date +%s) $(grep -v ^- secrets/cert.pem | tr -d '\n') $(cksum < secrets/static | tr ' ' -)" \
      "$(query "$DB_USER") $(query "$(cat secrets/user)")"
  done >> SAMPLES
`

// A service that is set up as in the guide outlives many TTLs of its token, accounts and certificate.
func TestVault_Guide(t *testing.T) {
	t.Parallel()
	const ttl = 24 * time.Second // tolerates a stall of almost half of this
	expirations := testtier.Size(2, 10)
	vault := vaulttest.Start(t)
	postgres, err := pgtest.Start()
	testenv.Require(t, err)
	t.Cleanup(postgres.Close)
	database := postgres.URL("postgres")
	address, err := url.Parse(database)
	require.NoError(t, err)
	require.NoError(t, os.Chmod(address.Query().Get("host"), 0o711), "the task's user must reach the socket")
	samples := filepath.Join(address.Query().Get("host"), "samples")
	require.NoError(t, os.WriteFile(samples, nil, 0o600))
	require.NoError(t, os.Chmod(samples, 0o622))
	db, err := sql.Open("pgx", database)
	require.NoError(t, err)
	defer db.Close()
	_, err = db.ExecContext(t.Context(), "CREATE ROLE shop; CREATE ROLE legacy LOGIN")
	require.NoError(t, err)

	logins := filepath.Join(t.TempDir(), "vault.yaml")
	require.NoError(t, os.WriteFile(logins, nil, 0o600))
	require.NoError(t, e2e.Shared.Open())
	s := e2e.Shared.OwnScheduler(t, "vault",
		"--secrets-vault-url", vault.URL, "--secrets-vault-logins", logins)
	w := e2e.NewWorld(t, s.URL)
	w.Ctx = t.Context() // the full test outlasts the default deadline; each step has its own
	t.Cleanup(w.RemoveAll)
	vault.Do(http.MethodDelete, "sys/mounts/secret") // the guide enables both
	vault.Do(http.MethodDelete, "sys/auth/approle")
	short := "ttl=" + ttl.String()
	vault.Shell(strings.NewReplacer("ttl=1h", short, "ttl=24h", short, "/etc/perigee/vault.yaml", logins,
		`"shop: `, `"`+w.Team+": ").Replace(vaultGuide(t, "console")), "DATABASE_URL="+database)
	// In addition to the guide: an account that keeps reaching its max TTL, and a static role.
	vault.Write("database/roles/shop_short", map[string]any{
		"db_name": "shop", "default_ttl": ttl.String(), "max_ttl": ttl.String(),
		"creation_statements": vault.Do(http.MethodGet, "database/roles/shop_app").Data["creation_statements"]})
	vault.Write("database/static-roles/shop_legacy",
		map[string]any{"db_name": "shop", "username": "legacy", "rotation_period": "5s"})
	job := w.JobName("app")
	service := strings.NewReplacer("DATABASE", database, "SAMPLES", samples, "PSQL", postgres.Client(t)).
		Replace(vaultService)
	w.Must("deploy", w.JobFile("app", service+vaultGuide(t, "yaml")+
		"  user: {from: 'vault:database/creds/shop_short#username', file: true}\n"+
		"  static: {from: 'vault:database/static-creds/shop_legacy#password', file: true}\n"))

	awaitSample := func(n int) string {
		var lines []string
		w.Await(job, "the next sample", func() bool {
			text, err := os.ReadFile(samples)
			require.NoError(t, err)
			lines = strings.Split(string(text), "\n")
			return len(lines) > n+1
		})
		return lines[n]
	}
	sample := regexp.MustCompile(`(\d{10}) (\S+) (\S+) (v-\S+) (v-\S+)\s*$`)
	certs, passwords := map[string]bool{}, map[string]bool{}
	variableUsers, fileUsers := map[string]bool{}, map[string]bool{}
	var first, now int64
	for n := 0; time.Duration(now-first)*time.Second <= time.Duration(expirations)*ttl; n++ {
		line := awaitSample(n)
		fields := sample.FindStringSubmatch(line)
		require.NotNil(t, fields, "a query failed after %d s: %s", now-first, line)
		_, err := fmt.Sscan(fields[1], &now)
		require.NoError(t, err)
		if first == 0 {
			first = now
		}
		der, err := base64.StdEncoding.DecodeString(fields[2])
		require.NoError(t, err)
		cert, err := x509.ParseCertificate(der)
		require.NoError(t, err)
		require.GreaterOrEqual(t, cert.NotAfter.Unix(), now, "the certificate has expired")
		certs[fields[2]], passwords[fields[3]], variableUsers[fields[4]], fileUsers[fields[5]] = true, true, true, true
		require.Len(t, w.AllTasks(job), 1, "the service was restarted")
	}
	t.Logf("%d s: %d certificates, %d accounts in the file, %d static passwords",
		now-first, len(certs), len(fileUsers), len(passwords))
	require.Len(t, variableUsers, 1)
	require.Greater(t, len(certs), expirations)
	require.Greater(t, len(fileUsers), expirations)
	require.GreaterOrEqual(t, len(passwords), expirations)

	w.RemoveAll()
	require.Eventually(t, func() bool {
		var n int
		err := db.QueryRowContext(t.Context(), "SELECT count(*) FROM pg_roles WHERE rolname LIKE 'v-%'").Scan(&n)
		return err == nil && n == 0
	}, e2e.Timeout, 100*time.Millisecond, "no account remains")
}
