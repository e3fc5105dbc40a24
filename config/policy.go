package config

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
	"github.com/perigee-sched/perigee/internal/s3uri"
)

// Jobs restricts the users that jobs run as, and where their code comes from.
type Jobs struct {
	Users         string `yaml:"users" unset:"none" help:"Accounts of the agents that jobs run as, in place of their stage's own user: JOBS=USER, or JOBS=USER+USER, separated by commas. The first entry that matches a job applies, and its first user is the default. {team} and {stage} stand for those of the job. Jobs in images need a numeric ID, or UID:GID. A job's group must be a listed ID or pair too. For example shop/prod/*=shop+2001, */*/*={team}-{stage}. See docs/operators/teams.md."`
	GrantedUsers  string `yaml:"granted_users" unset:"none" help:"Accounts of the agents that jobs outside images may name in their field user, written like jobs.users. Every entry that matches applies, and none changes a default. Only needed with access.mode token or jobs.users. For example shop/prod/*=www-data."`
	UserIDs       string `yaml:"user_ids" default:"70000-99999" help:"Range from which each team and stage gets the ID of its own Unix user and group. No account on an agent may have one of them."`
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
func (j Jobs) UserRules() ([]UserRule, error) { return parseUserRules(j.Users) }

// UserGrants parses GrantedUsers. In a validated configuration there is no error.
func (j Jobs) UserGrants() ([]UserRule, error) { return parseUserRules(j.GrantedUsers) }

// The bounds of UserIDs. Lower IDs are the system's, and many programs take higher ones for negative.
const (
	minUserID = 1000
	maxUserID = math.MaxInt32
)

// UserIDRange parses UserIDs. In a validated configuration there is no error.
func (j Jobs) UserIDRange() (first, last uint32, err error) {
	from, to, _ := strings.Cut(j.UserIDs, "-")
	low, lowErr := strconv.ParseUint(strings.TrimSpace(from), 10, 32)
	high, highErr := strconv.ParseUint(strings.TrimSpace(to), 10, 32)
	const nobody, invalid = 65534, 65535 // the second is -1 in 16 bits
	switch {
	case lowErr != nil || highErr != nil || low > high:
		return 0, 0, fmt.Errorf("%q is not a range of IDs: write it as 70000-99999", j.UserIDs)
	case low < minUserID || high > maxUserID:
		return 0, 0, fmt.Errorf("%q must lie between %d and %d", j.UserIDs, minUserID, maxUserID)
	case low <= invalid && high >= nobody:
		return 0, 0, fmt.Errorf("%q must not include %d or %d, which Linux reserves", j.UserIDs, nobody, invalid)
	}
	return uint32(low), uint32(high), nil
}

func parseUserRules(setting string) (rules []UserRule, err error) {
	for _, text := range strict.Split(setting) {
		jobs, users, ok := strings.Cut(text, "=")
		if !ok {
			return nil, fmt.Errorf("%q does not say which user is for which jobs: write it as shop/prod/*=shop", text)
		}
		if err := api.CheckJobRule(jobs); err != nil {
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
			if err := api.CheckJobRule(jobs); err != nil {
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

func (c *checker) checkJobs(j Jobs) {
	_, err := j.UserRules()
	c.require(err == nil, "jobs.users", "%v", err)
	_, err = j.UserGrants()
	c.require(err == nil, "jobs.granted_users", "%v", err)
	_, _, err = j.UserIDRange()
	c.require(err == nil, "jobs.user_ids", "%v", err)
	_, err = SourceRules(j.Registries)
	c.require(err == nil, "jobs.registries", "%v", err)
	_, err = SourceRules(j.ArtifactHosts)
	c.require(err == nil, "jobs.artifact_hosts", "%v", err)
	_, err = j.BucketGrants()
	c.require(err == nil, "jobs.artifact_buckets", "%v", err)
}
