package s3uri

import (
	"errors"
	"fmt"
	"strings"
)

// AllTeams is the team of a grant for everybody.
const AllTeams = "*"

// ErrNotGranted means that no grant of a team covers an object.
var ErrNotGranted = errors.New("is not granted")

// Grant lets a team read the objects below a prefix.
type Grant struct {
	team   string
	prefix Object // its key is empty, or ends with a slash
}

// NewGrant returns the grant of s3://bucket or s3://bucket/prefix. Errors are like those of Parse.
func NewGrant(team, uri string) (Grant, error) {
	prefix, err := parsePrefix(strings.TrimSuffix(uri, "/"))
	if err != nil {
		return Grant{}, err
	}
	if strings.ContainsAny(prefix.Key, "*{") {
		return Grant{}, errors.New("has a pattern: write a plain prefix, which covers everything below it")
	}
	if prefix.Key != "" {
		prefix.Key += "/"
	}
	return Grant{team, prefix}, nil
}

// Grants are all grants of a cluster. Without any, nothing may be read.
type Grants []Grant

// Authorize returns the object of a URI, if a team may read it. The error is ErrNotGranted or that of Parse.
func (all Grants) Authorize(team, uri string) (Object, error) {
	o, err := Parse(uri)
	if err != nil {
		return Object{}, err
	}
	var granted []string
	for _, g := range all {
		if g.team != team && g.team != AllTeams {
			continue
		}
		if g.prefix.Bucket == o.Bucket && strings.HasPrefix(o.Key, g.prefix.Key) {
			return o, nil
		}
		granted = append(granted, g.prefix.String())
	}
	remedy := "ask an operator to add its prefix to jobs.artifact_buckets"
	if len(granted) > 0 {
		remedy = "use " + strings.Join(granted, " or ") + ", or " + remedy
	}
	return Object{}, fmt.Errorf("%w to team %s: %s", ErrNotGranted, team, remedy)
}
