package config

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
)

// Signatures configures the verification of signatures on images and artifacts.
type Signatures struct {
	Keys     string `yaml:"keys" unset:"none, signatures are not checked" help:"Public keys of signers, from cosign and minisign, with the jobs that they sign for: JOBS=FILE, separated by commas. For example */prod/*=/etc/perigee/release.pub, shop/devel/*=/etc/perigee/shop-ci.pub. See docs/operators/signatures.md."`
	Required string `yaml:"required" unset:"none, an unsigned job is deployed with a warning" help:"Jobs that may only run signed images and artifacts, as patterns separated by commas, such as */prod/*. A job that such a workflow runs must match too."`
}

// SignatureKey is a public key for the signatures of some jobs.
type SignatureKey struct {
	Jobs string // pattern of team/stage/name
	File string
}

// KeyFiles parses Keys. In a validated configuration there is no error.
func (s Signatures) KeyFiles() (all []SignatureKey, err error) {
	for _, text := range strict.Split(s.Keys) {
		jobs, file, ok := strings.Cut(text, "=")
		if !ok || !filepath.IsAbs(file) {
			return nil, fmt.Errorf(
				"%q does not say which key is for which jobs: write it as */prod/*=/etc/perigee/release.pub", text)
		}
		if err := api.CheckJobRule(jobs); err != nil {
			return nil, err
		}
		all = append(all, SignatureKey{jobs, file})
	}
	return all, nil
}

// RequiredFor returns the patterns of Required.
func (s Signatures) RequiredFor() []string { return strict.Split(s.Required) }

func (c *checker) checkSignatures(s Signatures) {
	_, err := s.KeyFiles()
	c.require(err == nil, "signatures.keys", "%v", err)
	for _, pattern := range s.RequiredFor() {
		err := api.CheckJobRule(pattern)
		c.require(err == nil, "signatures.required", "%v", err)
	}
	c.require(s.Keys != "" || s.Required == "", "signatures.keys",
		"is missing: signatures.required needs the signers' keys")
}
