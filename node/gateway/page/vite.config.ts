/**
 * The Vite configuration of the web console. `build.ts` uses it to build the package, and `assets.ts` uses it when the
 * peer runs from a git clone.
 */
import { defineConfig, type Plugin } from 'vite'

/** Moves the styles of libraries into our stylesheet, because the content security policy forbids inline styles. */
function stylesInOneFile(): Plugin {
  const styles = new Set<string>()
  return {
    name: 'styles-in-one-file',
    // Run after the plugin that creates the stylesheet.
    enforce: 'post',
    transform(code) {
      const text = /var css_248z = ("(?:[^"\\]|\\.)*");/.exec(code)?.[1]
      if (text === undefined) return undefined
      styles.add(JSON.parse(text))
      return { code: code.replace('styleInject(css_248z);', ''), map: null }
    },
    generateBundle(_options, bundle) {
      for (const file of Object.values(bundle))
        if (file.type === 'asset' && file.fileName.endsWith('.css'))
          file.source = `${file.source}${[...styles].join('')}`
    },
  }
}

/** force-graph needs these libraries only for what the console lacks: curves, automatic colours, other dimensions. */
const stubs: Readonly<Record<string, string>> = {
  'bezier-js': 'export const Bezier = undefined',
  'd3-binarytree': 'export const binarytree = undefined',
  // Only for transitions between colours.
  'd3-color': 'export const color = function () {}, rgb = 0, hsl = 0, lab = 0, hcl = 0, cubehelix = 0',
  'd3-octree': 'export const octree = undefined',
  'd3-scale': 'export const scaleOrdinal = () => undefined',
  'd3-scale-chromatic': 'export const schemePaired = undefined',
  // It gets only colours such as `#01a2ff`, by which force-graph finds the node under the pointer.
  tinycolor2: `export default (hex) => {
    const [r, g, b] = hex.match(/\\w\\w/g).map((part) => parseInt(part, 16))
    return { toRgb: () => ({ r, g, b }) }
  }`,
}

function withoutUnusedLibraries(): Plugin {
  const prefix = '\0stub:'
  return {
    name: 'without-unused-libraries',
    enforce: 'pre',
    resolveId: (id) => (Object.hasOwn(stubs, id) ? prefix + id : undefined),
    load: (id) => (id.startsWith(prefix) ? stubs[id.slice(prefix.length)] : undefined),
  }
}

export default defineConfig({
  root: import.meta.dirname,
  base: './',
  logLevel: 'warn',
  plugins: [stylesInOneFile(), withoutUnusedLibraries()],
  build: {
    target: 'es2022',
    modulePreload: false,
    cssCodeSplit: false,
    assetsInlineLimit: 0,
    reportCompressedSize: false,
  },
})
