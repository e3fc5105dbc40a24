// Package build provides the version of this Perigee binary.
package build

import (
	"cmp"
	"runtime/debug"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// unknownVersion is the version of a build without Git. packaging/version prints the same.
const unknownVersion = "v0.0.0-dev"

// Version of this program, with its commit and the commit's date. `make build` sets them; otherwise they
// come from Go's build information.
var (
	Version = unknownVersion
	Commit  = ""
	Date    = ""
)

func init() {
	if info, ok := debug.ReadBuildInfo(); ok {
		Version, Commit, Date = resolveVersion(info, Version, Commit, Date)
	}
}

// pseudoVersion matches the version that Go gives to a commit without a tag.
var pseudoVersion = lazyregexp.New(`(\d{14})-([0-9a-f]{12})(\+dirty)?$`)

// resolveVersion fills in the version, commit and date that the linker did not set from Go's build information.
func resolveVersion(info *debug.BuildInfo, version, commit, date string) (string, string, string) {
	settings := map[string]string{}
	for _, s := range info.Settings {
		settings[s.Key] = s.Value
	}
	commit, date = cmp.Or(commit, settings["vcs.revision"]), cmp.Or(date, settings["vcs.time"])
	if module := moduleVersion(info); version == unknownVersion && module != "" && module != "(devel)" {
		version = strings.TrimSuffix(module, "+incompatible")
	}
	if commit != "" || version == unknownVersion {
		return version, commit, date // every task starts an executor, which must not compile the expression
	}
	if parts := pseudoVersion().FindStringSubmatch(version); parts != nil {
		commit = parts[2]
		if at, err := time.Parse("20060102150405", parts[1]); err == nil {
			date = cmp.Or(date, at.Format(time.RFC3339))
		}
	}
	return version, commit, date
}

// modulePath is the path of Perigee's module.
const modulePath = "github.com/perigee-sched/perigee"

// moduleVersion returns the version of Perigee's module, which is a dependency in a program that uses the Go client.
func moduleVersion(info *debug.BuildInfo) string {
	for _, module := range info.Deps {
		if module.Path == modulePath {
			return module.Version
		}
	}
	return info.Main.Version
}
