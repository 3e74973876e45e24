/** In the bundles, a stylesheet is imported as its text, to be put into a shadow root. */
declare module "*.css" {
  const text: string;
  export default text;
}

/** In the JupyterLab extension, `?url` imports the address of a stylesheet. */
declare module "*.css?url" {
  const address: string;
  export default address;
}
