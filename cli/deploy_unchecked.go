package cli

import "github.com/spf13/cobra"

// addUncheckedFlag adds the way out of a wait for another system.
func addUncheckedFlag(c *cobra.Command, unchecked *bool) {
	c.Flags().BoolVar(unchecked, "unchecked", false,
		"stop working tasks without checking that their replacements can get their images, artifacts and secrets")
}
