package config

import (
	"fmt"
	"maps"
	"net/url"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// Repositories configures the Git repositories whose jobs are deployed.
type Repositories struct {
	File    string       `yaml:"file" unset:"none, no repository is followed" help:"File with the Git repositories to follow, in YAML or JSON, the same on all schedulers. The scheduler reloads it when it changes. See docs/users/repositories.md."`
	Size    api.Bytes    `yaml:"size" default:"1GiB" help:"Maximum size of what one check of a Git repository downloads."`
	Timeout api.Duration `yaml:"timeout" default:"2m" help:"How long one download from a Git repository may take."`
}

// Repository is a Git repository whose jobs are deployed.
type Repository struct {
	Name       string       `yaml:"-"`
	URL        string       `yaml:"url"`
	Ref        string       `yaml:"ref"`         // branch or tag; "" for the repository's default branch
	Directory  string       `yaml:"directory"`   // directory of the job files; "" for the whole repository
	SetFile    string       `yaml:"set_file"`    // file below Directory with values of variables
	Teams      []string     `yaml:"teams"`       // teams whose jobs it may deploy; api.AllTeams for all
	Stages     []string     `yaml:"stages"`      // stages to deploy; empty for all
	Every      api.Duration `yaml:"every"`       // time between checks
	Login      string       `yaml:"credentials"` // file, or field of a stored secret
	KnownHosts string       `yaml:"known_hosts"` // file with the keys of SSH servers
	Push       string       `yaml:"push_secret"` // file, or field of a stored secret
	CommitURL  string       `yaml:"commit_url"`  // page of a commit, with {commit}
}

// defaultPollInterval is the default of Repository.Every.
const defaultPollInterval = api.Duration(time.Minute)

var (
	repositoryName = lazyregexp.New(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)
	// scpLike is the short form of an SSH URL: git@host:path.
	scpLike = lazyregexp.New(`^[A-Za-z0-9._-]+@[A-Za-z0-9][A-Za-z0-9.-]*:[^:/ ][^ ]*$`)
	// gitRef matches names of branches and tags, except for names that Git rejects or would read as an option.
	gitRef = lazyregexp.New(`^[^-+./\s~^:?*\[\\\x00-\x1f\x7f][^\s~^:?*\[\\\x00-\x1f\x7f]*$`)
	// storedField is a field of a stored secret.
	storedField = lazyregexp.New(`^[a-z0-9-]+(/[a-z0-9-]+)?/[A-Za-z0-9._-]+#[A-Za-z0-9._:-]+$`)
)

// ReadRepositories reads the file with the Git repositories to follow, and returns them by name. Without a path, there
// are none. If the file is invalid, the error is an *Error.
func ReadRepositories(path string) (map[string]Repository, error) {
	if path == "" {
		return nil, nil
	}
	data, err := readFile(path)
	if err != nil {
		return nil, readError(path, err)
	}
	f := newFile(path, data)
	trees, err := f.parse()
	switch {
	case err != nil:
		return nil, err
	case len(trees) == 0:
		return nil, nil
	case len(trees) > 1:
		return nil, f.fail(trees[1].At, "a second document: the repositories are one map")
	}
	all := map[string]Repository{}
	locations, problems := strict.Decode(trees[0], &all, "yaml")
	if len(problems) == 0 {
		for _, name := range slices.Sorted(maps.Keys(all)) {
			r := all[name]
			r.Name = name
			problems = append(problems, r.normalize(locations)...)
			all[name] = r
		}
	}
	if len(problems) == 0 {
		return all, nil
	}
	configErr := &Error{}
	for _, p := range strict.Limit(problems) {
		configErr.Problems = append(configErr.Problems, f.problem(p))
	}
	return nil, configErr
}

// normalize fills in defaults, and returns the validation problems.
func (r *Repository) normalize(locations strict.Locations) (problems []strict.Problem) {
	check := func(ok bool, field, format string, args ...any) {
		if !ok {
			at := strict.Join(r.Name, field)
			loc, ok := locations[at]
			if !ok {
				loc = locations[r.Name]
			}
			problems = append(problems, strict.Problem{Path: at, Message: fmt.Sprintf(format, args...), At: loc.Value})
		}
	}
	check(repositoryName().MatchString(r.Name), "",
		"is not a name: it must be 1 to 63 lower-case letters, digits and inner hyphens")
	r.checkURL(check)
	hasRevisionSyntax := strings.Contains(r.Ref, "..") || strings.Contains(r.Ref, "@{")
	isRefName := gitRef().MatchString(r.Ref) && !hasRevisionSyntax
	check(r.Ref == "" || isRefName, "ref", "%q is not a branch or tag", r.Ref)
	r.Directory = strings.Trim(path.Clean("/"+r.Directory), "/")
	check(r.SetFile == "" || filepath.IsLocal(r.SetFile), "set_file", "%q must be a path below the directory",
		r.SetFile)
	check(len(r.Teams) > 0, "teams",
		"is missing: list the teams whose jobs this repository may deploy, or \"*\" for all")
	for _, team := range r.Teams {
		check(team == api.AllTeams || repositoryName().MatchString(team), "teams", "%q is not a team", team)
	}
	for _, stage := range r.Stages {
		check(repositoryName().MatchString(stage), "stages", "%q is not a stage", stage)
	}
	if r.Every == 0 {
		r.Every = defaultPollInterval
	}
	check(r.Every.Std() >= time.Second && r.Every.Std() <= 7*24*time.Hour, "every", "is %s: it must be from 1s to 168h",
		r.Every)
	const badSource = "is neither a file, such as /etc/perigee/git-token, nor a field of a stored secret, " +
		"such as shop/git#token"
	// It may be the secret itself.
	check(r.Login == "" || filepath.IsAbs(r.Login) || storedField().MatchString(r.Login), "credentials", badSource)
	check(r.Push == "" || filepath.IsAbs(r.Push) || storedField().MatchString(r.Push), "push_secret", badSource)
	check(r.KnownHosts == "" || filepath.IsAbs(r.KnownHosts), "known_hosts", "%q must be an absolute path",
		r.KnownHosts)
	page, err := url.Parse(r.CommitURL)
	check(r.CommitURL == "" || err == nil && (page.Scheme == "http" || page.Scheme == "https") &&
		strings.Contains(r.CommitURL, "{commit}"), "commit_url",
		"%q is not the page of a commit: write it as https://git.example.com/shop/jobs/commit/{commit}", r.CommitURL)
	return problems
}

func (r *Repository) checkURL(check func(bool, string, string, ...any)) {
	u, err := url.Parse(r.URL)
	_, hasCredentials := "", false
	if err == nil && u.User != nil {
		_, hasCredentials = u.User.Password()
		hasCredentials = hasCredentials || u.Scheme != "ssh"
	}
	check(!hasCredentials, "url", "has credentials: put them into a file, and name it in credentials")
	valid := scpLike().MatchString(r.URL) ||
		err == nil && (u.Scheme == "file" && u.Host == "" && filepath.IsAbs(u.Path) ||
			slices.Contains([]string{"https", "http", "ssh"}, u.Scheme) && u.Hostname() != "" &&
				!strings.HasPrefix(u.Hostname(), "-") && len(u.Path) > 1)
	check(valid || hasCredentials, "url",
		"%q is not a Git repository: write it as https://host/path, ssh://git@host/path, git@host:path or file:///path",
		secret.MaskText(r.URL))
}

// Follows reports whether the repository deploys jobs of a stage.
func (r *Repository) Follows(stage string) bool {
	return len(r.Stages) == 0 || slices.Contains(r.Stages, stage)
}

// MayDeploy reports whether the repository may deploy jobs of a team.
func (r *Repository) MayDeploy(team string) bool {
	return slices.Contains(r.Teams, api.AllTeams) || slices.Contains(r.Teams, team)
}

func (c *checker) checkRepositories(r Repositories) {
	c.require(r.File == "" || filepath.IsAbs(r.File), "repositories.file", "%q must be an absolute path", r.File)
	c.require(r.Size >= api.MiB && r.Size <= api.TiB, "repositories.size", "is %s: it must be from 1MiB to 1TiB",
		r.Size)
	c.require(r.Timeout.Std() >= time.Second && r.Timeout.Std() <= time.Hour, "repositories.timeout",
		"is %s: it must be from 1s to 1h", r.Timeout)
}
