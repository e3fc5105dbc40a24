package e2e

import (
	"crypto/sha256"
	"encoding/hex"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

// Kind is a kind of task: its program is a PEX file on the agent, or in a container image.
type Kind interface {
	// Complete completes a job file. The line `app: ARGUMENTS` runs the tests' program, in which $(NAME) is a
	// variable. Other jobs run a command.
	Complete(text string) string
}

var (
	appLine  = regexp.MustCompile(`(?m)^app: (.*)$`)
	variable = regexp.MustCompile(`\$\((\w+)\)`)
)

// PEXFile is the kind of tasks that run the tests' program as an artifact.
type PEXFile struct{}

func (PEXFile) Complete(text string) string {
	return appLine.ReplaceAllStringFunc(text, func(line string) string {
		return "artifacts: [{uri: WITNESS/app.pex, sha256: SHA256}]\ncommand: exec ./app.pex " +
			variable.ReplaceAllString(strings.TrimPrefix(line, "app: "), `"$$$1"`)
	})
}

// InImage is the kind of tasks that run in a container image.
type InImage struct {
	Name   string // of an image whose entrypoint is the tests' program
	Docker bool   // it runs on SharedDocker
}

func (i InImage) Complete(text string) string {
	if !strings.Contains(text, "\nimage: ") {
		text = strings.ReplaceAll(text, "job: JOB\n", "job: JOB\nimage: "+i.Name+"\n")
	}
	return appLine.ReplaceAllStringFunc(text, func(line string) string {
		return "args: [" + strings.ReplaceAll(strings.TrimPrefix(line, "app: "), " ", ", ") + "]"
	})
}

// Scenario is a test in a table.
type Scenario struct {
	Name string
	Test func(*World)
}

// Run runs the scenario on the shared cluster for a kind of tasks.
func (s Scenario) Run(t *testing.T, k Kind) {
	c := &Shared
	if image, ok := k.(InImage); ok && image.Docker {
		c = &SharedDocker
	}
	w := c.Begin(t)
	w.Kind = k
	s.Test(w)
}

// RunScenarios runs each scenario as a subtest.
func RunScenarios(t *testing.T, k Kind, scenarios ...Scenario) {
	for _, s := range scenarios {
		t.Run(s.Name, func(t *testing.T) { s.Run(t, k) })
	}
}

// pexSum returns the SHA-256 of the tests' program.
func pexSum(t *testing.T) string {
	t.Helper()
	testenv.Program(t, testenv.Python)
	content, err := os.ReadFile(Built.pex)
	require.NoError(t, err)
	sum := sha256.Sum256(content)
	return hex.EncodeToString(sum[:])
}
