package scaffold

import (
	"archive/zip"
	"encoding/pem"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
)

func enter(t *testing.T, files map[string]string) {
	t.Chdir(t.TempDir())
	for name, text := range files {
		require.NoError(t, os.WriteFile(name, []byte(text), 0o644))
	}
}

func write(t *testing.T, o Options) (spec api.Spec, text, warnings string) {
	t.Helper()
	r, err := Write(t.Context(), o)
	require.NoError(t, err)
	jobs, err := config.Load(r.File, config.Options{})
	require.NoError(t, err)
	raw, err := os.ReadFile(r.File)
	require.NoError(t, err)
	return jobs[0].Spec, string(raw), strings.Join(r.Warnings, "\n")
}

func TestWrite_GuessesCommandAndKind(t *testing.T) {
	for _, c := range []struct{ name, text, command, kind string }{
		{"Procfile", "web: serve ${dir} -p ${PORT} # a: b\r\n", "serve ${dir} -p ${PORT} # a: b", "service"},
		{"app.py", `os.environ["PORT"]`, "python3 -u app.py", "service"},
		{"it's.py", "PORT = 5432", `python3 -u 'it'\''s.py'`, "batch"},
		{"run.sh", "#!/bin/bash\n", "bash run.sh", "batch"},
		{"run.sh", "#!/bin/bash -e\r\n", "bash -e run.sh", "batch"},
		{"run.sh", "#! /usr/bin/env -S zsh -eo pipefail\n", "zsh -eo pipefail run.sh", "batch"},
		{"main.py", "#!/opt/venv/bin/python -O\n", "python3 -u -O main.py", "batch"},
		{"main.py", "#!/usr/bin/env python2\n", "python2 -u main.py", "batch"},
		{"server.js", "process.env.PORT", "node server.js", "service"},
		{"package.json", "\uFEFF" + `{"scripts": {"start": "next start"}}`, "npm start", "service"},
		{"app.py", "return Flask(a)", "python3 -u -m flask --app app.py run --host 0.0.0.0 --port $PORT", "service"},
		{"main.py", "api = FastAPI()", "python3 -u -m uvicorn 'main:api' --host 0.0.0.0 --port $PORT", "service"},
		{"index.js", "server.listen(3000)", "node index.js", "service"},
	} {
		enter(t, map[string]string{c.name: c.text})
		spec, _, _ := write(t, Options{Source: "."})
		require.Equal(t, c.command, spec.Command)
		require.EqualValues(t, c.kind, spec.Kind, c.name)
	}
}

func TestWrite_LeavesOutSecrets(t *testing.T) {
	enter(t, map[string]string{"run.sh": "true", ".env": "x", "tls.key": "x", "stdout": "x"})
	require.NoError(t, os.Symlink(".env", "link"))
	spec, _, warnings := write(t, Options{Source: ".", Kind: "cron"})
	require.Len(t, spec.Files, 1)
	require.Contains(t, warnings, ".env, link, stdout, tls.key")

	for _, name := range []string{"id_dsa", "id_ed25519_work", "K.PEM", "PROD.ENV", "ID_RSA", "credentials.json"} {
		enter(t, map[string]string{"index.html": "", name: "x"})
		spec, _, warnings = write(t, Options{Source: "."})
		require.Len(t, spec.Files, 1)
		require.Contains(t, warnings, name)
	}
}

func TestWrite_FindsKeysByContent(t *testing.T) {
	key := string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: make([]byte, 64)}))
	header, _, _ := strings.Cut(key, "\n")
	enter(t, map[string]string{"deploy_key": key, "account.json": strconv.Quote(key), "main.py": strconv.Quote(header)})
	require.NoError(t, os.Mkdir("sub", 0o755))
	require.NoError(t, os.WriteFile("sub/tls.bak", []byte(key), 0o644))
	require.NoError(t, os.WriteFile("sub/big", make([]byte, maxInlineBytes), 0o644))
	_, text, warnings := write(t, Options{Source: ".", Job: "web/devel/a"})
	require.Contains(t, warnings, ": account.json, deploy_key, sub/tls.bak")
	require.NoError(t, os.WriteFile("sub/later.KEY", []byte(key), 0o644))
	for _, repack := range []string{"true", regexp.MustCompile(`tar -czf.*`).FindString(text)} {
		packed, err := exec.Command("sh", "-c", repack+" && tar -tf a.tar.gz | grep -v /$").Output()
		require.NoError(t, err)
		require.Equal(t, "main.py\nsub/big\n", string(packed))
	}
}

func TestWrite_WarnsOfOtherProcesses(t *testing.T) {
	enter(t, map[string]string{"Procfile": "release: migrate\nweb: serve\nworker: work\n"})
	spec, _, warnings := write(t, Options{Source: "."})
	require.Equal(t, "migrate", spec.Update.Before.Command)
	require.Contains(t, warnings, "only the Procfile's web process runs")
}

func TestWrite_FailsWithoutChanges(t *testing.T) {
	enter(t, map[string]string{"a.tar.gz": "mine", "big": strings.Repeat("x", maxInlineBytes)})
	_, err := Write(t.Context(), Options{Source: ".", Job: "web/devel/a", Command: "true"})
	require.ErrorIs(t, err, fs.ErrExist)
	require.NoError(t, os.Truncate("big", maxBytes))
	for source, want := range map[string]string{".": "or 1 GiB", "a.tar.gz": "not a PEX file", "typo": "add its tag"} {
		_, err = Write(t.Context(), Options{Source: source, Job: "web/devel/a"})
		require.ErrorContains(t, err, want)
	}
	require.NoFileExists(t, "a.yaml")
	text, err := os.ReadFile("a.tar.gz")
	require.NoError(t, err)
	require.Equal(t, "mine", string(text))
}

func TestWrite_SaysHowAPEXStartsFaster(t *testing.T) {
	for _, isVenv := range []bool{false, true} {
		var pex strings.Builder
		archive := zip.NewWriter(&pex)
		info, err := archive.Create("PEX-INFO")
		require.NoError(t, err)
		fmt.Fprintf(info, `{"entry_point": "app:main", "venv": %t}`, isVenv)
		require.NoError(t, archive.Close())
		enter(t, map[string]string{"app.pex": pex.String()})
		spec, text, _ := write(t, Options{Source: "app.pex"})
		require.Equal(t, new(true), spec.WithDefaults().Artifacts[0].Copy, "it is never mounted unasked")
		require.Equal(t, !isVenv, strings.Contains(text, "--venv --sh-boot"), text)
	}
}

func TestWrite_Image(t *testing.T) {
	registry := registrytest.Start(t, registrytest.WithLogin)
	image, _ := registry.Push("shop/front:1", registrytest.Image{Files: map[string]string{"a": ""}, OCI: true,
		Command: []string{"a"}, Ports: []string{"8080/tcp", "53/udp", "53/tcp", "9/sctp"},
		Volumes: []string{"/a/data", "/b"},
	})
	enter(t, nil)
	spec, text, warnings := write(t, Options{Source: image, DockerConfig: registry.LoginFile(registrytest.User)})
	require.Equal(t, "demo/devel/front", spec.Job)
	require.Contains(t, text, "port53: {container: 53, protocol: tcp+udp}\n  http: {container: 8080}")
	require.Contains(t, text, "health:\n  tcp: {port: http}")
	require.Len(t, spec.Volumes, 2)
	require.Contains(t, warnings, "9/sctp")

	spec, _, warnings = write(t, Options{Source: image, Job: "web/devel/anonymous"})
	require.Equal(t, image, spec.Image)
	require.Contains(t, warnings, "add the image's ports and volumes yourself")
}

func TestWrite_AsksForAnUnknownCommand(t *testing.T) {
	for _, other := range []string{"${y}", "404", "package.json", "Cargo.toml"} {
		enter(t, map[string]string{other: "{}", "release.sh": ""})
		_, err := Write(t.Context(), Options{Source: ".", AskCommand: func() string { return "" }})
		require.ErrorContains(t, err, "--command")
		spec, _, _ := write(t, Options{Source: ".", AskCommand: func() string { return "./serve $PORT" }})
		require.Equal(t, "./serve $PORT", spec.Command)
		require.Equal(t, api.KindService, spec.Kind)
	}
}

func TestWrite_GuessesIfItCannotAsk(t *testing.T) {
	for other, command := range map[string]string{"settings.ini": "sh report.sh", "clean.sh": "ls -R"} {
		enter(t, map[string]string{other: "", "report.sh": ""})
		r, err := Write(t.Context(), Options{Source: "."})
		require.NoError(t, err)
		require.Equal(t, command, r.Command)
		require.Contains(t, strings.Join(r.Warnings, "\n"), "command in "+r.File)
	}
}

func TestWrite_HonorsGitignore(t *testing.T) {
	for _, prepare := range []string{
		"mv .gitignore app", "git init -q", "git init -q; mv .gitignore app; echo app >.gitignore",
	} {
		enter(t, map[string]string{".gitignore": "local_*\r\n!local_kept\r\nvenv/\r\n"})
		const files = "mkdir -p app/venv; (cd app; touch app.py local_settings.py local_kept venv/lib); "
		require.NoError(t, exec.Command("sh", "-ec", files+prepare).Run())
		spec, _, warnings := write(t, Options{Source: "app"})
		require.Len(t, spec.Files, 2, prepare)
		require.Contains(t, warnings, "local_settings.py, venv")
	}
}

func TestWrite_Dockerfile(t *testing.T) {
	enter(t, map[string]string{
		"Dockerfile": "FROM a AS build\r\nEXPOSE 1\r\nFROM b\r\nENV PORT 8000\r\nexpose ${PORT} \\\r\n 53/udp\r\n",
	})
	for source, job := range map[string]string{".": "a", "Dockerfile": "b"} {
		spec, _, warnings := write(t, Options{Source: source, Job: "web/devel/" + job})
		require.Equal(t, []string{"port53", "http"}, spec.Ports)
		require.EqualValues(t, 8000, spec.PortMappings["http"].Container)
		require.Contains(t, warnings, "docker build -t "+spec.Image)
	}
}

func TestWrite_DockerfileInheritsPortsOfAStage(t *testing.T) {
	enter(t, map[string]string{"Dockerfile": "FROM a AS Base\nEXPOSE 3000\nFROM --platform=linux/amd64 base\n"})
	spec, _, _ := write(t, Options{Source: "."})
	require.Equal(t, api.KindService, spec.Kind)
	require.EqualValues(t, 3000, spec.PortMappings["http"].Container)
}

func TestWrite_WarnsOfDependenciesThatItDoesNotInstall(t *testing.T) {
	enter(t, map[string]string{"main.py": "", "pyproject.toml": ""})
	_, _, warnings := write(t, Options{Source: "."})
	require.Contains(t, warnings, "no Python dependencies are installed")
}

func TestWrite_InstallsBuildTools(t *testing.T) {
	enter(t, map[string]string{
		"package.json": `{"scripts": {"start": "node dist/a.js", "build": "tsc"}, "devDependencies": {"typescript": "5"}}`,
	})
	spec, _, _ := write(t, Options{Source: "."})
	require.Equal(t, []string{"npm install", "npm run build"}, spec.Setup)
}

func TestOutdated_NamesNewFiles(t *testing.T) {
	for main, entry := range map[string]string{
		"app.py": "new.txt: {from: site/new.txt}", "index.html": "www/new.txt: {from: site/new.txt}",
	} {
		enter(t, nil)
		require.NoError(t, os.Mkdir("site", 0o755))
		for _, name := range []string{main, "z: b.txt"} {
			require.NoError(t, os.WriteFile("site/"+name, nil, 0o644))
		}
		_, text, _ := write(t, Options{Source: "site"})
		require.NoError(t, os.WriteFile("site/tls.key", nil, 0o644))
		require.Empty(t, Outdated(t.Context(), "site.yaml"))
		require.NoError(t, os.WriteFile("site/new.txt", nil, 0o644))
		require.Contains(t, Outdated(t.Context(), "site.yaml"), "leave them out: "+entry)
		require.NoError(t, os.WriteFile("site.yaml", []byte(text+"# "+entry+"\n"), 0o644))
		require.Empty(t, Outdated(t.Context(), "site.yaml"))
	}
}

func TestOutdated_NamesFilesThatAreNewerThanTheArchive(t *testing.T) {
	enter(t, map[string]string{"run.sh": "true", "big": strings.Repeat("x", maxInlineBytes)})
	write(t, Options{Source: ".", Job: "web/devel/a"})
	require.Empty(t, Outdated(t.Context(), "a.yaml"))
	require.NoError(t, os.Chtimes("run.sh", time.Time{}, time.Now().Add(time.Hour)))
	require.Contains(t, Outdated(t.Context(), "a.yaml"), "a.tar.gz is older than run.sh: pack it again")
}
