// What JupyterLab's builder needs to know about the sources that the extension shares with the dashboard.

module.exports = {
  // hexdag_lab/views/static has no node_modules above it.
  resolve: { modules: ["node_modules", `${__dirname}/../node_modules`] },
  optimization: {
    moduleIds: "natural", // by default, one id is a hash of the clone's absolute path
    concatenateModules: false, // the builder's list of licences misses the packages of merged modules
  },
  module: {
    rules: [
      // `import address from "!./x.css?url"`; "!" keeps the builder from adding the styles to the page.
      { resourceQuery: /url/, type: "asset/resource" },
      {
        test: /\.tsx?$/,
        loader: "builtin:swc-loader",
        options: {
          jsc: {
            target: "es2022",
            parser: { syntax: "typescript", tsx: true },
            transform: { react: { runtime: "automatic", importSource: "preact" } },
          },
        },
      },
    ],
  },
};
