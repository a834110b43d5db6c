/** `12,400` */
export const formatCount = (count: number): string =>
  String(count).replace(/(?<!\.\d*)\B(?=(\d{3})+\b)/g, ",");
