package compose

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/migrate"
)

// importFiles writes a project's files, and imports compose.yaml, and then o.Files.
func importFiles(t testing.TB, o Options, files map[string]string) ([]*migrate.Job, error) {
	dir := filepath.Join(t.TempDir(), "shop")
	for name, text := range files {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	o.Scope, o.Domain, o.Files = "shop/prod", "perigee", append([]string{"compose.yaml"}, o.Files...)
	for i, name := range o.Files {
		o.Files[i] = filepath.Join(dir, name)
	}
	jobs, _, err := Import(t.Context(), o)
	return jobs, err
}

// mustImport returns the jobs by service, and requires that their files are valid.
func mustImport(t *testing.T, o Options, files map[string]string) map[string]*migrate.Job {
	t.Helper()
	jobs, err := importFiles(t, o, files)
	require.NoError(t, err)
	dir, byName := t.TempDir(), map[string]*migrate.Job{}
	_, err = migrate.Write(dir, "Compose", jobs)
	require.NoError(t, err)
	for _, j := range jobs {
		_, err := config.Load(filepath.Join(dir, j.File), config.Options{})
		require.NoError(t, err)
		require.NotContains(t, issuesOf(j), "the file: ")
		byName[j.From] = j
	}
	return byName
}

func importText(t *testing.T, text string) map[string]*migrate.Job {
	t.Helper()
	return mustImport(t, Options{}, map[string]string{"compose.yaml": text})
}

// issuesOf returns the notes that need attention.
func issuesOf(j *migrate.Job) (text string) {
	for _, n := range j.Notes {
		if n.NeedsAttention() {
			text += n.Subject + ": " + n.Detail + "\n"
		}
	}
	return text
}

func TestImport_ReadsFilesAsComposeDoes(t *testing.T) {
	t.Parallel()
	asWindowsSaves := func(text string) string { return "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n") }
	o := Options{Files: []string{"prod.yaml"}, Profiles: []string{"on"}, Env: map[string]string{"B": "flag"}}
	jobs := mustImport(t, o, map[string]string{
		".env":      asWindowsSaves("TAG=1.4\nB=file\n"),
		"web.env":   asWindowsSaves("FROM_FILE=${TAG}\nA=file\n"),
		"base.yaml": asWindowsSaves("services: {base: {user: app}}\n"),
		"more.yaml": "services: {included: {image: i}}",
		"prod.yaml": "services: {web: {scale: 3}}",
		"compose.yaml": asWindowsSaves(`version: "3"
include: [more.yaml]
x-env: &env {A: a, B: $B, C: "${C:-default}", D: "$${HOME} $$(id)", PORT: 80}
services:
  web:
    extends: {file: base.yaml, service: base}
    image: web:$TAG
    command: echo '$$(A)'
    env_file: web.env
    environment: *env
  on: {image: i, profiles: ["on"]}
  off: {image: i, profiles: ["off"]}
`)})
	require.Len(t, jobs, 3)
	web := jobs["web"].Spec
	require.Equal(t, []any{"web:1.4", "app", 3}, []any{web.Image, web.User, *web.Instances})
	require.Equal(t, []string{"echo", "$$(A)"}, web.Args)
	require.Equal(t, map[string]string{"A": "a", "B": "flag", "C": "default", "D": "${HOME} $(id)", "FROM_FILE": "1.4"},
		web.Env)
	require.Equal(t, map[string]string{"PORT": "80"}, web.EnvTemplates)
	require.Contains(t, fmt.Sprint(jobs["web"].Notes), "off is not imported")
}

func TestImport_DoesNotReadTheEnvironment(t *testing.T) {
	t.Setenv("TAG", "from-the-shell")
	web := mustImport(t, Options{Withheld: []string{"TAG"}}, map[string]string{
		"a.env": "C=$TAG$OTHER", "compose.yaml": `
services: {web: {image: "web:${TAG:-1}", env_file: [a.env, gone.env], environment: [TAG, A=$UNSET, "B=${FINE:-}"]}}`,
	})["web"]
	require.Equal(t, "web:1", web.Spec.Image)
	require.Equal(t, map[string]string{"A": "", "B": "", "C": ""}, web.Spec.Env)
	for _, want := range []string{"$TAG: is set in your environment", "$UNSET: is not set", "$OTHER: is not set",
		"environment.TAG: has no value", "gone.env does not exist"} {
		require.Contains(t, issuesOf(web), want)
	}
	require.NotContains(t, issuesOf(web), "FINE")

	_, err := importFiles(t, Options{},
		map[string]string{"compose.yaml": `services: {a: {image: i, volumes: ["$D:/a"]}}`})
	require.ErrorContains(t, err, "These variables are not set: D")
}

func TestImport_KeepsSecretsOutOfJobFiles(t *testing.T) {
	t.Parallel()
	jobs := mustImport(t, Options{}, map[string]string{
		".env":      "DB_PASSWORD=hunter2",
		"web.env":   "API_TOKEN=hunter3\nHEADER=x$API_TOKEN\ntoken=hunter7",
		"token.txt": "hunter4", "tls/site.key": "hunter5",
		"compose.yaml": `services:
  web:
    image: web
    env_file: web.env
    environment: {LOGIN: "ann/$DB_PASSWORD", DEMO_PASSWORD: example, TOKEN_FILE: /run/secrets/token}
    secrets: [token]
    volumes: [./tls:/tls:ro]
  cache: {image: redis, command: "redis-server --auth $DB_PASSWORD"}
secrets: {token: {file: token.txt}}`})
	web := jobs["web"]
	text, err := json.Marshal(web)
	require.NoError(t, err)
	require.NotContains(t, string(text), "hunter")
	require.Equal(t, map[string]api.Secret{
		"LOGIN": {From: "prod-web#LOGIN"}, "API_TOKEN": {From: "prod-web#API_TOKEN"},
		"HEADER": {From: "prod-web#HEADER"},
		"token":  {From: "prod-web#token", File: true, Mode: "0444"},
	}, web.Spec.Secrets)
	require.Equal(t, "$(PERIGEE_SECRETS)/token", web.Spec.EnvTemplates["TOKEN_FILE"])
	require.Contains(t, issuesOf(web), "`perigee secret set shop/prod-web LOGIN=-`")
	require.Contains(t, issuesOf(web), "environment.DEMO_PASSWORD: looks like a secret")
	require.Contains(t, issuesOf(web), "environment.token: is left out")
	require.Contains(t, issuesOf(web), "tls/site.key looks like a secret")
	require.Contains(t, issuesOf(jobs["cache"]), "command: **the job file has the value of DB_PASSWORD**")

	_, err = importFiles(t, Options{},
		map[string]string{".env": "A=\"hunter6", "compose.yaml": "services: {a: {image: i}}"})
	require.ErrorContains(t, err, ".env: line 1 is invalid")
	require.NotContains(t, err.Error(), "hunter")
}

func TestServiceNames_CalledPortsAreFixed(t *testing.T) {
	t.Parallel()
	for caller, want := range map[string]int{
		`environment: {URL: "postgres://ann@postgres:6432/shop"}`:            6432,
		`environment: {BROKERS: "other:1,postgres:6432"}`:                    6432,
		`command: serve --db postgres:6432`:                                  6432,
		`volumes: [./app.conf:/app.conf]`:                                    7000,
		`environment: {DB_HOST: postgres}`:                                   5432,
		`environment: {DSN: "Host=postgres;Database=shop"}`:                  5432,
		`depends_on: [postgres]`:                                             5432,
		`environment: {DB_USER: postgres}`:                                   0,
		`environment: {URL: "postgres://postgres:1234@db.example.com/shop"}`: 0,
	} {
		jobs := mustImport(t, Options{}, map[string]string{
			"app.conf":     "image: postgres:17\nproxy_pass http://postgres:7000;",
			"compose.yaml": "services: {postgres: {image: 'postgres:17'}, app: {image: app, " + caller + "}}"})
		app, db := jobs["app"], jobs["postgres"]
		require.Equal(t, []string{"prod.shop.perigee"}, app.Spec.DNS.Search)
		if want == 0 {
			require.Equal(t, []string{"port-5432"}, db.Spec.Ports, caller)
			require.NotContains(t, fmt.Sprint(app.Notes), "is reachable", "it is no caller")
			continue
		}
		require.Equal(t, map[string]api.PortMapping{fmt.Sprint("port-", want): {Container: want, Host: want}},
			db.Spec.PortMappings, caller)
		require.Less(t, db.File, app.File, "it is deployed first")
		require.Contains(t, issuesOf(app), "an operator must set `dns.listen`")
	}
}

func TestServiceNames_FindsPortsApartFromTheHost(t *testing.T) {
	t.Parallel()
	const other, byName = `image: i`, `environment: [REDIS=p]`
	for _, c := range []struct {
		caller, callee string
		want           []int
	}{
		{`environment: [PGHOST=p, PGPORT=6543, MAIL_PORT=25, PORT=80]`, `image: postgres`, []int{6543}},
		{`environment: [A_HOST_RO=p, A_PORT_RO=1, A_PORT=2]`, other, []int{1}},
		{`environment: [API_URL=http://p, API_PORT=3000]`, other, []int{3000}},
		{`environment: [REDIS=p, REDIS_PORT=7000]`, other, []int{7000}},
		{`environment: ["DSN=Host=p;Port=6543"]`, other, []int{6543}},
		{`environment: [URL=http://p/x]`, other, []int{80}},
		{`environment: [DB_HOST=p, "METRICS=p:9187"]`, `image: postgres`, []int{5432, 9187}},
		{`command: psql -p 6543 -h p`, other, []int{6543}},
		{`command: serve --port 80 --db-host p --db-port 6543`, other, []int{6543}},
		{`command: nc -z p 6543`, other, []int{6543}},
		{`depends_on: [p], environment: [P_PORT=6543]`, other, []int{6543}},
		{byName, `image: redis, command: [redis-server, --port, "7000"]`, []int{7000}},
		{byName, `image: postgres, environment: [PGPORT=6543]`, []int{6543}},
		{byName, `image: i, command: "gunicorn -b 0.0.0.0:8000"`, []int{8000}},
		{byName, `image: i, environment: [PORT=3000, DB_PORT=1], command: wait -h x -p 2`, []int{3000}},
		{byName, other, nil},
		{`command: serve --cache p`, other, nil},
	} {
		jobs := importText(t, "services: {p: {"+c.callee+"}, app: {image: app, "+c.caller+"}}")
		var got []int
		for _, m := range jobs["p"].Spec.PortMappings {
			got = append(got, m.Host)
		}
		require.ElementsMatch(t, c.want, got, "%v", c)
		require.Equal(t, c.want == nil, strings.Contains(issuesOf(jobs["app"]), "is not reachable"), "%v", c)
		require.NotContains(t, fmt.Sprint(jobs["p"].Notes), "does not show that another service connects", "%v", c)
	}
	db := importText(t, `services: {app: {image: i}, db: {image: postgres, environment: [POSTGRES_DB=app]}}`)["db"]
	require.NotContains(t, issuesOf(db), "app")
}

func TestImport_UnquotedValuesKeepTheirText(t *testing.T) {
	t.Parallel()
	jobs := mustImport(t, Options{Files: []string{"more.yaml"}}, map[string]string{
		"more.yaml": "services: {a: {environment: {LATER: 1e3}}}\r\n---\r\nservices: {a: {labels: {w: 0x10}}}\r\n",
		"base.yaml": "services: {base: {image: i, environment: {FAR: 2.50}}}",
		"compose.yaml": `x-env: &env {É: é, V: &v 1.10, MODE: 0755}
services:
  a:
    image: i
    environment: {<<: *env, DAY: 2024-01-01, ON: True, N: 7, PASSWORD: 0123}
    labels: {v: *v}
    command: [run, 1.20, 5]
    cpus: 0.50
  b: {extends: a}
  c: {extends: {file: base.yaml, service: base}}`})
	a := jobs["a"]
	require.Subset(t, a.Spec.Env, map[string]string{"V": "1.10", "MODE": "0755", "DAY": "2024-01-01", "ON": "True",
		"N": "7", "PASSWORD": "0123", "LATER": "1e3"})
	require.Equal(t, map[string]string{"v": "1.10", "w": "0x10", ProjectLabel: "shop"}, a.Spec.Labels)
	require.Equal(t, []string{"run", "1.20", "5"}, a.Spec.Args)
	for _, name := range []string{"a", "b"} {
		notes := fmt.Sprint(jobs[name].Notes)
		require.Contains(t, notes, "MODE stays as it is written in line 1, but Docker Compose reads it as `493`")
		require.NotContains(t, notes, "environment.N ")
		require.NotContains(t, notes, "`83`", "a password is not logged")
	}
	require.Contains(t, issuesOf(jobs["c"]), "environment.FAR: is not quoted in base.yaml:1, so it becomes `2.5`")
}

func TestImport_UnreadOverrideNeedsAttention(t *testing.T) {
	t.Parallel()
	for name, env := range map[string]string{
		"compose.override.yaml": "", "docker-compose.override.yml": "", "b.yaml": "COMPOSE_FILE=compose.yaml:b.yaml",
	} {
		files := map[string]string{"compose.yaml": "services: {a: {image: i}}", name: "services: {}", ".env": env}
		require.Contains(t, issuesOf(mustImport(t, Options{}, files)["a"]), "override file: "+name+" is not read")
		require.NotContains(t, fmt.Sprint(mustImport(t, Options{Files: []string{name}}, files)["a"].Notes), "override")
	}
}

func TestImport_OnlyDecisionsBlockADeploy(t *testing.T) {
	t.Parallel()
	jobs, err := importFiles(t, Options{}, map[string]string{".env": "PW=hunter2", "compose.yaml": `services:
  db: {image: postgres, environment: {POSTGRES_PASSWORD: $PW}, volumes: [data:/var/lib/postgresql]}
  app: {image: i, environment: {DATABASE_URL: "postgres://shop:$PW@db:5432/shop"}, ports: ["8080:80"]}
volumes: {data: }`})
	require.NoError(t, err)
	_, subjects := migrate.Summarize(jobs, migrate.Note.BlocksDeploy)
	require.Equal(t, []string{"volumes[0]", "ports", "dns.listen"}, subjects)
}

func TestServiceNames_ReportSaysWhatToChange(t *testing.T) {
	t.Parallel()
	jobs := importText(t, `services:
  web: {image: web, depends_on: [api, migrate], environment: {A: "my_db:1", B_HOST: cache1, C: "http://web:80"}}
  my_db: {image: i, ports: ["2:1", "1:3", "53:53/udp", "53:53"]}
  cache: {image: redis, container_name: cache1}
  api: {build: ., environment: [WEB=web:80]}
  migrate: {image: i}
  last: {image: i, depends_on: {migrate: {condition: service_completed_successfully}}}`)
	for _, want := range []string{
		"environment.A: the host name `my_db` no longer resolves: use `my-db`",
		"environment.B_HOST: the host name `cache1` no longer resolves: use `cache`",
		"**`api` is not reachable**", "run `perigee run shop/prod/migrate` before",
	} {
		require.Contains(t, issuesOf(jobs["web"]), want)
	}
	require.Equal(t, "web", jobs["web"].Spec.Hostname, "it reaches itself before it is ready")
	require.Equal(t, api.KindBatch, jobs["migrate"].Spec.Kind)
	require.Contains(t, issuesOf(jobs["api"]), "it is deployed before web")
	require.Contains(t, issuesOf(jobs["api"]), "names no image, so the job has `shop-api`")
	require.Equal(t, map[string]api.PortMapping{
		"port-1": {Container: 1, Host: 1}, "port-1-2": {Container: 1, Host: 2}, "port-3": {Container: 3},
		"port-53": {Container: 53, Host: 53, Protocol: api.ProtocolBoth},
	}, jobs["my_db"].Spec.PortMappings)
}

func TestVolumes(t *testing.T) {
	t.Parallel()
	jobs := mustImport(t, Options{}, map[string]string{
		"conf/a.conf": "a ${b}\r\n", "conf/b/c": "\xff", "src/big": strings.Repeat("x", api.MaxConfigFile+1),
		"compose.yaml": `services:
  db:
    image: i
    volumes: [db_data:/data, ./state:/state, /srv:/srv:ro, /app/node_modules, ./conf:/conf:ro, ./src:/app,
              ./conf/a.conf:/data/a.conf, ./gone.ini:/gone.ini, ./conf/a.conf:/a.conf]
  backup: {image: i, volumes: [db_data:/data:ro]}
volumes: {db_data: {driver: nfs}}`})
	db := jobs["db"]
	require.Equal(t, []api.Volume{
		{Name: "db-data", Path: "/data", Size: api.GiB}, {Name: "state", Path: "/state", Size: api.GiB},
		{Path: "/srv", Host: "/srv", ReadOnly: true},
	}, db.Spec.Volumes)
	require.Equal(t, map[string]api.ConfigFile{
		"/conf/a.conf": {Content: "a ${b}\r\n"}, "/conf/b/c": {Base64: "/w=="}, "/a.conf": {Content: "a ${b}\r\n"},
	}, db.Spec.Files)
	for _, want := range []string{
		"**/data is no longer shared** with backup", "volumes.db_data.driver: ", "add `/srv` to `images.volumes`",
		"src is not mounted at /app", "is in a persistent volume", "gone.ini does not exist",
		"changes to /a.conf are lost",
	} {
		require.Contains(t, issuesOf(db), want)
	}
}

func TestVolumes_CopiesAreLimited(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ files, size, want int }{
		{maxCopiedFiles, 1, maxCopiedFiles}, {maxCopiedFiles + 1, 1, 0}, {3, maxCopiedBytes/3 + 1, 0},
	} {
		files := map[string]string{"compose.yaml": "services: {a: {image: i, volumes: [./d:/d:ro]}}"}
		for i := range c.files {
			files[fmt.Sprint("d/", i)] = strings.Repeat("x", c.size)
		}
		require.Len(t, mustImport(t, Options{}, files)["a"].Spec.Files, c.want)
	}
}

func TestImport_NetworksAndJobs(t *testing.T) {
	t.Parallel()
	jobs := importText(t, `services: {a: {image: i, networks: [own, shared]}}
jobs: {b: {image: i, triggers: {schedule: [{cron: "0 3 * * *", timezone: Asia/Tokyo, concurrency: queue}]}}}
networks: {own: {internal: true}, shared: {external: true, name: backend}}`)
	require.Equal(t, "backend", jobs["a"].Spec.NetworkName)
	require.Contains(t, issuesOf(jobs["a"]), "`shop=backend` to `images.networks`")
	require.Contains(t, issuesOf(jobs["a"]), "networks.own.internal: ")
	require.Equal(t, &api.Schedule{Cron: "0 3 * * *", Zone: "Asia/Tokyo", Overlap: "queue", Missed: "once"},
		jobs["b"].Spec.Schedule)

	jobs = importText(t, `services: {a: {image: i}}
jobs: {b: {image: i, triggers: {schedule: [{cron: "0 3 * * *", missed_fires: skip}]}}}`)
	require.Equal(t, api.MissedSkip, jobs["b"].Spec.Schedule.Missed)
}

func TestMesosCompose_IsRecognizedByItsExtensions(t *testing.T) {
	t.Parallel()
	j := importText(t, `services:
  web:
    image: web
    command: serve
    arguments: [$HOME]
    network: default
    user: app
    ports: ["9999:8888/http"]
    environment: {a.b: true, KEY: "vault://secret/data/web:key"}
    deploy: {resources: {limits: {memory: 200}}, placement: {constraints: [unique], attributes: ["gpu: True"]}}
networks: {default: {name: weave, external: true}}`)["web"]
	requireFields(t, j.Spec, `{args: [serve, $HOME], containerizer: docker, network_name: weave, env: {a.b: "true"},
  port_mappings: {port-8888: {container: 8888}}, secrets: {KEY: {from: "vault:secret/data/web#key"}},
  resources: {cpus: 0.1, memory: 200MiB}, limits: {host: 1}, constraints: ['gpu = "True"']}`)
	require.Contains(t, issuesOf(j), "user: mesos-compose ignored it")
}

func requireFields(t *testing.T, s *api.Spec, want string) {
	t.Helper()
	var imported, shown map[string]any
	text, err := json.Marshal(s)
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, &imported))
	text, err = config.JSON("the example", want)
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, &shown))
	require.Subset(t, imported, shown)
}

// TestDocs_ExampleIsWhatAnImportWrites imports the guide's project, and compares the fields that the guide shows.
func TestDocs_ExampleIsWhatAnImportWrites(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/migrating/migrate-compose.md")
	require.NoError(t, err)
	blocks := regexp.MustCompile("(?s)```yaml\n# (.*?)\n(.*?)```").FindAllStringSubmatch(string(page), -1)
	require.Len(t, blocks, 3)
	jobs := importText(t, blocks[0][2])
	for i, name := range []string{"db", "web"} {
		require.Equal(t, "jobs/"+jobs[name].File, blocks[i+1][1])
		requireFields(t, jobs[name].Spec, blocks[i+1][2])
	}
}
