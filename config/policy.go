package config

import (
	"fmt"
	"path"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
	"github.com/perigee-sched/perigee/internal/s3uri"
)

// Jobs restricts the users that jobs run as, and where their code comes from.
type Jobs struct {
	Users         string `yaml:"users" unset:"none, every job may run as any user" help:"Unix users of jobs: JOBS=USER, or JOBS=USER+USER, separated by commas. The first entry that matches a job applies, and its first user is the default. {team} and {stage} stand for those of the job. Jobs in images need a numeric ID, or UID:GID. A job's group must be a listed ID or pair too. Jobs without an entry run as defaults.user. For example shop/prod/*=shop+2001, */*/*={team}-{stage}. See docs/operators/teams.md."`
	Registries    string `yaml:"registries" unset:"none, all are allowed" help:"Registries that images may come from, separated by commas: HOST or HOST/PATH for all jobs, JOBS=HOST/PATH for some. For example registry.example.com, */devel/*=docker.io/library."`
	ArtifactHosts string `yaml:"artifact_hosts" unset:"none, all are allowed" help:"Hosts that artifacts may come from, written like jobs.registries. *.example.com stands for all subdomains, and file for file:// URIs. For example artifacts.example.com, file/opt/pex."`

	ArtifactBuckets string `yaml:"artifact_buckets" unset:"none, s3:// artifacts are rejected" help:"Prefixes in private buckets that teams may take artifacts from: TEAM=s3://BUCKET/PREFIX, separated by commas. The team * stands for all. Downloads are signed with the endpoint, region and credentials of outputs, which need no outputs.url. For example shop=s3://builds/shop, *=s3://tools. See docs/users/artifacts.md."`
}

// UserRule ties Unix users to the jobs that match a pattern.
type UserRule struct {
	Jobs  string
	Users []string
}

var userTemplate = lazyregexp.New(`^([A-Za-z0-9_.]|\{team\}|\{stage\})([A-Za-z0-9_.-]|\{team\}|\{stage\})*$`)

var userWithGroup = lazyregexp.New(`^[0-9]{1,10}:[0-9]{1,10}$`)

// UserRules parses Users. In a validated configuration there is no error.
func (j Jobs) UserRules() (rules []UserRule, err error) {
	for _, text := range strict.Split(j.Users) {
		jobs, users, ok := strings.Cut(text, "=")
		if !ok {
			return nil, fmt.Errorf("%q does not say which user is for which jobs: write it as shop/prod/*=shop", text)
		}
		if err := checkJobPattern(jobs); err != nil {
			return nil, err
		}
		rule := UserRule{Jobs: jobs, Users: strings.Split(users, "+")}
		for _, user := range rule.Users {
			if !userTemplate().MatchString(user) && !userWithGroup().MatchString(user) {
				return nil, fmt.Errorf(
					"%q in %q is not a user: write a name or an ID, such as shop, {team}-{stage} or 2001", user, text)
			}
		}
		rules = append(rules, rule)
	}
	return rules, nil
}

// SourceRule allows the jobs that match a pattern to get code from below a path at a host.
type SourceRule struct {
	Jobs string
	Host string
	Path string
}

var sourceHost = lazyregexp.New(`^((\*\.)?[a-z0-9]([a-z0-9._-]*[a-z0-9])?|\[[0-9a-f:]+\])(:[0-9]+)?$`)

// SourceRules parses Registries or ArtifactHosts. In a validated configuration there is no error.
func SourceRules(setting string) (rules []SourceRule, err error) {
	for _, text := range strict.Split(setting) {
		rule, source := SourceRule{Jobs: "*/*/*"}, text
		if jobs, rest, ok := strings.Cut(text, "="); ok {
			if err := checkJobPattern(jobs); err != nil {
				return nil, err
			}
			rule.Jobs, source = jobs, rest
		}
		host, prefix, _ := strings.Cut(source, "/")
		rule.Host, rule.Path = strings.ToLower(host), strings.Trim(prefix, "/")
		if !sourceHost().MatchString(rule.Host) || strings.Contains(rule.Path, "*") {
			return nil, fmt.Errorf("%q is not a host with an optional path: write it without a scheme, "+
				"as example.com, *.example.com or example.com:8443/releases", text)
		}
		rule.Host = strings.TrimSuffix(strings.TrimSuffix(rule.Host, ":443"), ":80")
		rules = append(rules, rule)
	}
	return rules, nil
}

// BucketGrants parses ArtifactBuckets. In a validated configuration there is no error.
func (j Jobs) BucketGrants() (grants s3uri.Grants, err error) {
	for _, text := range strict.Split(j.ArtifactBuckets) {
		team, prefix, _ := strings.Cut(text, "=")
		if _, _, _, err := api.ParseJobKey(team + "/stage/name"); err != nil && team != s3uri.AllTeams {
			return nil, fmt.Errorf("%q does not begin with a team or *: write it as shop=s3://builds/shop",
				secret.MaskText(text))
		}
		grant, err := s3uri.NewGrant(team, prefix)
		if err != nil {
			return nil, fmt.Errorf("the prefix of %q %w", secret.MaskText(text), err)
		}
		grants = append(grants, grant)
	}
	return grants, nil
}

// checkJobPattern also rejects a malformed pattern, which would match nothing and so turn a rule off.
func checkJobPattern(pattern string) error {
	if _, err := path.Match(pattern, ""); err != nil {
		return fmt.Errorf("%q is not a job pattern: a [ or \\ in it is not complete", pattern)
	}
	return api.CheckJobPattern(pattern)
}

func (c *checker) checkJobs(j Jobs) {
	_, err := j.UserRules()
	c.require(err == nil, "jobs.users", "%v", err)
	_, err = SourceRules(j.Registries)
	c.require(err == nil, "jobs.registries", "%v", err)
	_, err = SourceRules(j.ArtifactHosts)
	c.require(err == nil, "jobs.artifact_hosts", "%v", err)
	_, err = j.BucketGrants()
	c.require(err == nil, "jobs.artifact_buckets", "%v", err)
}
