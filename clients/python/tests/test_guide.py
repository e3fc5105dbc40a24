"""Runs the scripts of the guide. test_client covers its webhook, and test_airflow its DAG."""

import subprocess
import sys
import unittest

from support import guide_blocks, guide_file


class GuideTest(unittest.TestCase):
    def test_scripts_print_what_the_guide_shows(self):
        transcripts = [text for language, text in guide_blocks() if language == "console"]
        self.assertTrue(transcripts)
        for transcript in transcripts:
            command, _, expected = transcript.partition("\n")
            script = guide_file(command.removeprefix("$ python3 "))
            self.assertEqual(subprocess.check_output([sys.executable, "-c", script], text=True), expected)
