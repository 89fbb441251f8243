package runtimes

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestJavaScriptRecipes checks that the guide has the code and the versions that
// TestJavaScriptSchedulers and TestNestJSUnitTest run.
func TestJavaScriptRecipes(t *testing.T) {
	guide, err := os.ReadFile("../../../docs/guide/frameworks.md")
	require.NoError(t, err)
	for path, framework := range map[string]string{
		"javascript/node-cron/app.mjs":         "node-cron",
		"javascript/nestjs/lockd.module.mts":   "@nestjs/schedule",
		"javascript/nestjs/report.service.mts": "@nestjs/schedule",
		"javascript/nestjs/report.spec.mts":    "@nestjs/schedule",
	} {
		code, err := os.ReadFile(path)
		require.NoError(t, err)
		for _, want := range []string{string(code) + "```", framework + " " + readPins(t)[npm][framework]} {
			require.Contains(t, string(guide), want)
		}
	}
}
