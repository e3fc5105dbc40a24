package packaging_test

import (
	"debug/buildinfo"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
)

func TestVersion_FollowsTagsLikeGoBuild(t *testing.T) {
	script, err := filepath.Abs("version")
	require.NoError(t, err)
	binary := filepath.Join(t.TempDir(), "program")
	t.Chdir(t.TempDir())
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	t.Setenv("GIT_COMMITTER_DATE", "2026-01-02T03:04:05+01:00")
	require.Equal(t, "v0.0.0-dev", run(t, `"$0"`, script))

	run(t, `git init -q && git config user.name Tester && git config user.email tester@example.com
echo 'module example.com/program' >go.mod && echo 'go 1.27' >>go.mod
echo 'package main; func main() {}' >main.go && git add .`)
	const commit = "git commit -qam change --allow-empty"
	for _, step := range []struct{ command, want string }{
		{commit, "v0.0.0-20260102020405-$HASH"},
		{"for tag in nightly v1.9 v1.09.0 1.9.0; do git tag $tag; done", "v0.0.0-20260102020405-$HASH"},
		{commit + " && git tag v1.9.0-rc.1", "v1.9.0-rc.1"},
		{commit, "v1.9.0-rc.1.0.20260102020405-$HASH"},
		{commit + " && git tag -am candidate v1.9.0-rc.2 && git tag v1.9.0", "v1.9.0"},
		{"echo >>main.go", "v1.9.0+dirty"},
		{commit, "v1.9.1-0.20260102020405-$HASH"},
		{"git tag v1.10.0 && " + commit + " && touch untracked", "v1.10.1-0.20260102020405-$HASH+dirty"},
	} {
		want := run(t, step.command+"\nHASH=$(git rev-parse --short=12 HEAD); echo "+step.want)
		require.Equal(t, want, run(t, `"$0"`, script), step.command)
		// Go would remember the versions of these commits in the module cache.
		run(t, `GOMODCACHE="$1" go build -buildvcs=true -o "$0"`, binary, t.TempDir())
		info, err := buildinfo.ReadFile(binary)
		require.NoError(t, err)
		require.Equal(t, want, info.Main.Version, "go build after %s", step.command)
	}
	require.Equal(t, "v0.0.0-dev", run(t, `mkdir unpacked && cd unpacked && "$0"`, script))
}

func TestPackageVersion_KeepsTheOrder(t *testing.T) {
	t.Parallel()
	ascending := []string{"0~20261223221332.4bd1981", "0~20261225205717.19a368b1"} // releases without a tag
	for _, version := range []string{
		"v0.0.0-20261228100000-f123456789ab", "v0.0.0-20261229100000-0123456789ab", "v0.1.0",
		"v1.2.0-rc.1", "v1.2.0-rc.1+dirty", "v1.2.0-rc.1.0.20270101100000-0123456789ab", "v1.2.0-rc.2", "v1.2.0-rc.10",
		"v1.2.0", "v1.2.0+dirty", "v1.2.1-0.20270102100000-0123456789ab", "v1.2.1-rc.1", "v1.2.1", "v1.10.0",
	} {
		ascending = append(ascending, run(t, `./package-version "$0"`, version))
	}
	t.Run("dpkg", func(t *testing.T) {
		for i, later := range ascending[1:] {
			run(t, fmt.Sprintf("dpkg --compare-versions %s-1 lt %s-1", ascending[i], later))
		}
	})
	t.Run("rpm", func(t *testing.T) {
		testtier.Require(t, testtier.All)
		for i, later := range ascending[1:] {
			compare := fmt.Sprintf("%%{lua:print(rpm.vercmp(%q, %q))}", ascending[i], later)
			require.Equal(t, "-1", run(t, `rpm --eval "$0"`, compare), compare)
		}
	})
}

func TestPackageVersion_RejectsOtherVersions(t *testing.T) {
	t.Parallel()
	output, err := exec.Command("./package-version", "1.2").CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(output), "must be a semantic version")
}
