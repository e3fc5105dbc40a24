package zktest

import (
	"context"
	"fmt"
	"strings"

	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

// CLI enters lines in one session of zkCli.sh. It fails if the last command does.
func (s *Server) CLI(ctx context.Context, lines ...string) error {
	jars, _ := classPath() // checked by StartEnsemble
	parser, err := testenv.FindFile("/usr/share/java/commons-cli.jar")
	if err != nil {
		return err
	}
	cmd := testenv.Command("java", "-XX:TieredStopAtLevel=1", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
		"-cp", jars+":"+parser, "org.apache.zookeeper.ZooKeeperMain", "-server", s.Address)
	var output strings.Builder
	cmd.Stdin = strings.NewReader(strings.Join(append(lines, "quit\n"), "\n"))
	cmd.Stdout, cmd.Stderr = &output, &output
	if err := cmd.Start(); err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = cmd.Process.Kill() })()
	if err := cmd.Wait(); err != nil {
		return fmt.Errorf("zkCli.sh %q: %w\n%s", lines, err, &output)
	}
	return nil
}
