package security

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/vaulttest"
)

// plantedSecret is a secret that the test has given to Perigee.
type plantedSecret struct {
	name, value string
	// allowed matches the places where it may be found, besides the environment of the job's own processes.
	allowed *regexp.Regexp
}

// leakScanner searches for the planted secrets and records where it finds them.
type leakScanner struct {
	*e2e.SecureCluster
	secrets []*plantedSecret
	mu      sync.Mutex
	// stray has the places where a secret does not belong, and known those where it does.
	stray, known map[string]bool
}

func (h *leakScanner) plant(name, allowed string) *plantedSecret {
	one := &plantedSecret{name: name, value: "planted" + rand.Text(), allowed: regexp.MustCompile(allowed)}
	h.secrets = append(h.secrets, one)
	return one
}

// search searches content for all secrets, in plain text and in base64.
func (h *leakScanner) search(place string, content []byte) {
	for _, s := range h.secrets {
		if !bytes.Contains(content, []byte(s.value)) && !slices.ContainsFunc(base64Fragments(s.value),
			func(text string) bool { return bytes.Contains(content, []byte(text)) }) {
			continue
		}
		found := h.stray
		if s.allowed.MatchString(place) {
			found = h.known
		}
		h.mu.Lock()
		found[s.name+" is in "+place] = true
		h.mu.Unlock()
	}
}

// base64Fragments returns the parts of a text's base64 that do not depend on what is before and after it.
func base64Fragments(text string) (all []string) {
	for shift := range 3 {
		whole := base64.StdEncoding.EncodeToString([]byte(strings.Repeat(" ", shift) + text))
		all = append(all, whole[4:len(whole)-4])
	}
	return all
}

// scanFiles searches all files below a directory.
func (h *leakScanner) scanFiles(dir string) {
	h.Helper()
	require.NoError(h, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return nil //nolint:nilerr // it was removed since
		}
		if content, err := os.ReadFile(path); err == nil {
			h.search("file "+strings.TrimPrefix(path, dir), content)
		}
		return nil
	}))
}

// scanProcesses searches the arguments and environments of all processes of the machine.
func (h *leakScanner) scanProcesses() {
	all, err := filepath.Glob("/proc/[0-9]*")
	require.NoError(h, err)
	for _, dir := range all {
		arguments, _ := os.ReadFile(dir + "/cmdline") // it may have ended
		h.search("arguments of "+string(bytes.ReplaceAll(arguments, []byte{0}, []byte(" "))), arguments)
		environment, _ := os.ReadFile(dir + "/environ")
		job := "none"
		if _, after, ok := bytes.Cut(environment, []byte("PERIGEE_JOB=")); ok {
			job, _, _ = strings.Cut(string(after), "\x00")
		}
		h.search("environment of "+job, environment)
	}
}

var parameter = regexp.MustCompile(`\{[a-z]+\}`)

// scanResponses searches the responses to all read requests made with a token.
func (h *leakScanner) scanResponses(role, token string, values []map[string]string) {
	h.Helper()
	at, client := h.Schedulers[0], &http.Client{
		Timeout: e2e.Timeout, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: h.Authority.Pool}},
	}
	query := func(ctx context.Context, path string) []byte {
		r, err := http.NewRequestWithContext(ctx, http.MethodGet, at.URL+path, nil)
		if err != nil {
			h.Error(err)
			return nil
		}
		r.Header.Set("Authorization", "Bearer "+token)
		resp, err := client.Do(r)
		if err != nil {
			return nil
		}
		defer resp.Body.Close()
		text, _ := io.ReadAll(resp.Body)
		h.search(fmt.Sprintf("answer to %s: GET %s", role, path), text)
		return text
	}
	var described struct {
		Paths map[string]map[string]any `json:"paths"`
	}
	require.NoError(h, json.Unmarshal(query(h.Ctx, "/openapi.json"), &described))
	requested := map[string]bool{}
	var all sync.WaitGroup
	defer all.Wait()
	for path, methods := range described.Paths {
		if methods["get"] == nil {
			continue
		}
		for _, v := range values {
			one := parameter.ReplaceAllStringFunc(path, func(name string) string {
				if value := v[strings.Trim(name, "{}")]; value != "" {
					return value
				}
				return name
			})
			if !strings.Contains(one, "{") && !requested[one] && !strings.HasSuffix(one, "/wait") {
				requested[one] = true
				all.Go(func() {
					ctx, cancel := context.WithTimeout(h.Ctx, 2*time.Second) // streams do not end
					defer cancel()
					query(ctx, one)
				})
			}
		}
	}
	require.Greater(h, len(requested), 40, "%v", requested)
}

// readers are the API users whose responses are searched, with their team and role.
var readers = map[string][2]string{
	"viewer":   {"shop", "viewer"},
	"deployer": {"shop", "deployer"},
	"operator": {"shop", "operator"},
	"stranger": {"other", "admin"},
}

// Where secrets may be, besides where tasks find them.
const (
	nowhere = `^$.`
	// inSpecs is for secrets written into job files. All copies of a spec have them, but only users who may deploy the
	// job can read them.
	inSpecs = `^environment of shop/prod/old$|^(journal|backup)$|^file /(zookeeper|mesos|history-)|^answer to (admin|deployer|operator): GET /v1/(jobs|history|tasks|deploys)`
	// inOutput is for secrets that a task prints.
	inOutput = `^environment of shop/prod/talks$|^file /mesos/|: GET /v1/(tasks|jobs)/[^ ]*(log|files)`
)

// sources writes the secrets of a job file, half of them variables and half of them files.
type sources struct {
	*leakScanner
	yaml, variables, files strings.Builder
	inVariables, inFiles   string // what the task finds
}

func (s *sources) add(kind string, i int, from, allowed string) *plantedSecret {
	one := s.plant(fmt.Sprintf("%s_%d", kind, i), `^environment of shop/prod/api$|`+allowed)
	from = strings.ReplaceAll(from, "NAME", one.name)
	if i%2 == 0 {
		fmt.Fprintf(&s.yaml, "  %s: %q\n", one.name, from)
		fmt.Fprintf(&s.variables, "$%s", one.name)
		s.inVariables += one.value
		return one
	}
	fmt.Fprintf(&s.yaml, "  %s: {from: %q, file: true}\n", one.name, from)
	fmt.Fprintf(&s.files, " $PERIGEE_SECRETS/%s", one.name)
	s.inFiles += one.value
	return one
}

func TestSecrets_AreOnlyWhereTheyBelong(t *testing.T) {
	t.Parallel()
	private := t.TempDir() // the users' private files
	file := func(name, text string) string {
		path := filepath.Join(private, name)
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		return path
	}
	key := filepath.Join(private, "secrets.key")
	made, err := e2e.BoundedCommand(t, e2e.Built.Perigee, "secret", "key", key).CombinedOutput()
	require.NoError(t, err, "%s", made)
	vault := vaulttest.Start(t)
	role, id := vault.Role("shop", time.Hour, time.Hour, "kv", "secret/data")
	logins := file("vault.yaml", fmt.Sprintf("shop: {role_id: %s, secret_id: %s}\n", role, id))
	h := &leakScanner{
		SecureCluster: e2e.StartSecureCluster(t, 2, "--secrets-key", key, "--secrets-vault-url", vault.URL,
			"--secrets-vault-logins", logins),
		stray: map[string]bool{},
		known: map[string]bool{},
	}
	at := h.Schedulers[1]
	line, err := h.Schedulers[0].Stderr.Await(h.Ctx, "there is no token yet")
	require.NoError(t, err)
	tokens := map[string]string{
		"admin": h.Must(at, "", "token", "init", "--code", e2e.InitCode.FindStringSubmatch(line)[1]),
	}
	for who, may := range readers {
		var token api.WrittenToken
		require.NoError(t,
			json.Unmarshal([]byte(h.Must(at, tokens["admin"], "token", "create", may[0], may[1], "-m", who, "-o",
				"json")), &token))
		tokens[who] = token.Text
	}

	// 50 secrets: stored ones in two versions, those of Vault and agents, a login, and what people write into job
	// files.
	set := func(secret string, fields map[string]string) {
		args := []string{"secret", "set", secret}
		for name, value := range fields {
			args = append(args, name+"=@"+file("value-"+name, value))
		}
		h.Must(at, tokens["deployer"], args...)
	}
	srcs := &sources{leakScanner: h}
	before, stored, v1, v2 := map[string]string{}, map[string]string{}, map[string]string{}, map[string]string{}
	for i := range 16 {
		one := srcs.add("STORED", i, "database#NAME", nowhere)
		stored[one.name], before[one.name] = one.value, h.plant(one.name+" before", nowhere).value
	}
	for i := range 4 {
		one, two := srcs.add("KV", i, "vault:kv/shop#NAME", nowhere),
			srcs.add("SECRET", i, "vault:secret/data/shop#NAME", nowhere)
		v1[one.name], v2[two.name] = one.value, two.value
		own := srcs.add("AGENT", i, "file:"+h.Dir+"/NAME", `^file /AGENT_`)
		require.NoError(t, os.WriteFile(filepath.Join(h.Dir, own.name), []byte(own.value), 0o644))
	}
	set("shop/database", before)
	set("shop/database", stored)
	vault.Write("kv/shop", v1)
	vault.Write("secret/data/shop", map[string]any{"data": v2})
	login, printed := h.plant("login", nowhere), h.plant("printed", inOutput)
	password, inURL, signature, next := h.plant("DB_PASSWORD", inSpecs), h.plant("DB_URL", inSpecs),
		h.plant("signature", inSpecs), h.plant("next password", inSpecs)
	require.Len(t, h.secrets, 50)

	store := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, given, _ := r.BasicAuth(); given != login.value &&
			r.URL.Query().Get("X-Amz-Signature") != signature.value {
			http.Error(w, "who are you?", http.StatusUnauthorized)
			return
		}
		_, _ = io.WriteString(w, "data")
	}))
	t.Cleanup(store.Close)
	set("shop/logins", map[string]string{strings.TrimPrefix(store.URL, "http://"): "shop:" + login.value})
	set("shop/talks", map[string]string{"word": printed.value})
	const rest = "\nkind: service\nhealth: {command: {command: 'true'}, interval: 500ms}\n" +
		"resources: {cpus: 0.1, memory: 32MiB}\n"
	sum := fmt.Sprintf("%x", sha256.Sum256([]byte("data")))
	h.Must(at, tokens["deployer"], "deploy",
		"--yes", file("api.yaml",
			"job: shop/prod/api"+rest+"artifacts: [{uri: "+store.URL+"/private, sha256: "+sum+"}]\n"+
				`command: 'printf %s "`+srcs.variables.String()+`" | sha256sum; cat`+srcs.files.String()+
				" | sha256sum; exec sleep 1000'\nsecrets:\n"+srcs.yaml.String()))
	found := h.Must(at, tokens["viewer"], "logs", "shop/prod/api/0")
	require.Contains(t, found, fmt.Sprintf("%x", sha256.Sum256([]byte(srcs.inVariables))), "the task has its variables")
	require.Contains(t, found, fmt.Sprintf("%x", sha256.Sum256([]byte(srcs.inFiles))), "and its files")

	old := "job: shop/prod/old" + rest + "artifacts: [{uri: '" + store.URL + "/signed?X-Amz-Signature=" +
		signature.value + "', sha256: " + sum + "}]\ncommand: exec sleep 1000\n" +
		"env: {DB_URL: 'postgres://shop:" + inURL.value + "@db/shop', DB_PASSWORD: "
	h.Must(at, tokens["deployer"], "deploy", "--yes", file("old.yaml", old+password.value+"}\n"))
	changed := file("changed.yaml", old+next.value+"}\n")
	plan := h.CLI(at, tokens["deployer"], "plan", changed)
	require.Contains(t, plan.Stdout, "env.DB_PASSWORD  ***")
	h.search("plan", []byte(plan.Stdout+plan.Stderr))
	h.search("deploy", []byte(h.Must(at, tokens["deployer"], "deploy", "--yes", changed)))

	talks := file("talks.yaml", "job: shop/prod/talks\nkind: batch\nresources: {cpus: 0.1, memory: 32MiB}\n"+
		"secrets: {WORD: talks#word}\ncommand: echo wrong password $WORD >&2; exit 1\n")
	h.Must(at, tokens["deployer"], "deploy", "--yes", talks)
	require.NotZero(t, h.CLI(at, tokens["deployer"], "run", "shop/prod/talks", "--wait").Code)
	reason := h.Must(at, tokens["viewer"], "explain", "shop/prod/talks")
	require.Contains(t, reason, "wrong password ***")
	h.search("explain", []byte(reason))

	h.scanAll(at, tokens, private)
	for _, place := range []string{"DB_PASSWORD is in journal", "DB_PASSWORD is in backup",
		"DB_URL is in environment of shop/prod/old", "STORED_0 is in environment of shop/prod/api",
		"AGENT_0 is in file /AGENT_0",
		"next password is in answer to deployer: GET /v1/jobs/shop/prod/old"} {
		require.True(t, h.known[place], "what is there is found: %s\n%v", place, h.known)
	}
	require.Empty(t, slices.Sorted(maps.Keys(h.stray)))
}

// scanAll searches the cluster's files, API responses and processes.
func (h *leakScanner) scanAll(at *e2e.SecureScheduler, tokens map[string]string, private string) {
	h.Helper()
	var tasks []api.Task
	require.NoError(h, json.Unmarshal([]byte(h.Must(at, tokens["admin"], "task", "list", "-o", "json")), &tasks))
	require.NotEmpty(h, tasks)
	var values []map[string]string
	for _, t := range tasks {
		team, stage, name, err := api.ParseJobKey(t.Job)
		require.NoError(h, err)
		for _, number := range []string{"1", "2"} {
			values = append(values, map[string]string{
				"team":   team,
				"stage":  stage,
				"name":   name,
				"number": number,
				"task":   t.ID,
				"agent":  t.Host,
				"run":    t.Run,
				"secret": "database",
			})
		}
	}
	for who, token := range tokens {
		h.scanResponses(who, token, values)
	}
	backup := filepath.Join(private, "backup")
	h.Must(at, tokens["admin"], "state", "backup", backup)
	h.search("backup", []byte(h.Must(at, "", "state", "inspect", backup, "--records", "")))
	h.search("journal", []byte(h.Must(at, "", "state", "inspect", "--journal", h.Journal, "--records", "")))
	h.scanFiles(h.Dir)
	logs, err := filepath.Glob(filepath.Join(e2e.Built.Dir, filepath.Base(h.Dir)+"-*.log"))
	require.NoError(h, err)
	if mesostest.Enabled() {
		require.Len(h, logs, 2, "of two schedulers; those of Mesos are among the files")
	} else {
		require.Len(h, logs, 3, "of two schedulers and devcluster")
	}
	for _, path := range logs {
		text, err := os.ReadFile(path)
		require.NoError(h, err)
		h.search("log "+filepath.Base(path), text)
	}
	h.scanProcesses()
}
